/** Pauses client processes beyond their TTL while they write to one guarded cell per resource. */
import { type ChildProcess, fork } from 'node:child_process';
import { Prng } from '../../src/collections/prng.js';
import { Hopeless, waitFor } from '../cluster/harness/wait-for.js';
import { compiledFile } from '../repo/paths.js';
import type { CounterMessage } from './counter-process.js';
import type { HolderPlan } from './holder-process.js';
import type { GuardRow } from './report.js';
import type { Resource } from './resource.js';
import { openAccess } from './resources/open.js';
import { type WriteRecord, writtenCell } from './written.js';

/** A guard's clients wait most of the time, so that ten of them and five nodes fit two cores. */
const CLIENTS = 2;
const TTL_MS = 2_000;
const STOP_MS = 5_000;
/** While it writes: longer than any time-out of a guard, so that it wakes up to an answer lost. */
const STOP_IN_WRITE_MS = 12_000;
/** From its reading until it writes at the earliest, and over how long its steps are spread. */
const UNTIL_WRITE_MS = 55;
const WRITE_MS_SPREAD = 60;
/** From one stop to the next: the other client writes meanwhile, and is at times stopped too. */
const REST_MS_LEAST = 2_500;
const REST_MS_SPREAD = 4_000;
/** A guard that refuses nothing fails after this many stops beyond the run's time. */
const FURTHER_STOPS_MAX = 10;
/** Until all are connected; and, at the end, until all have written for the last time. */
const READY_MS_MAX = 90_000;
const LAST_WORDS_MS = 90_000;

/** What is done, for the head of a report. */
export const PAUSE_WORDS = `${CLIENTS} clients a guard, TTL ${TTL_MS / 1_000} s, each stopped for \
${STOP_MS / 1_000} s between its reading and its writing, or for \
${STOP_IN_WRITE_MS / 1_000} s while it writes`;

export interface PausedPlan {
  readonly endpoints: readonly string[];
  readonly minutes: number;
  readonly seed: number;
  /** Ends the clients' processes. */
  readonly signal: AbortSignal;
}

class CountingProcess {
  isReady = false;
  isStopped = false;
  /** Called when it has read and not yet written. */
  onInside: () => void = () => undefined;
  /** It writes no more, and has told of every write. */
  isDone = false;
  refused = 0;
  readonly writes: WriteRecord[] = [];
  /** Errors that it met and nobody expects. */
  readonly faults: string[] = [];
  private readonly child: ChildProcess;

  constructor(plan: HolderPlan, signal: AbortSignal) {
    const file = compiledFile('test/guards/counter-process.ts');
    this.child = fork(file, [JSON.stringify(plan)], { signal, killSignal: 'SIGKILL' });
    this.child.on('error', () => undefined); // the signal, on the way out
    this.child.on('message', (message: CounterMessage) => {
      this.take(message);
    });
  }

  /** Its exit status or signal; null while it lives, or while what it told is still on its way. */
  get end(): number | string | null {
    return this.child.connected ? null : (this.child.exitCode ?? this.child.signalCode);
  }

  /** For waitFor: throws Hopeless when it has ended before the state came. */
  demandAlive(): void {
    if (this.end !== null) throw new Hopeless(`a client ended with ${this.end}`);
  }

  /** @param afterMs from now on; it counts as stopped at once. */
  stop(afterMs: number, forMs: number): void {
    this.isStopped = true;
    setTimeout(() => this.child.kill('SIGSTOP'), afterMs);
    setTimeout(() => this.cont(), afterMs + forMs);
  }

  cont(): void {
    this.isStopped = false;
    this.child.kill('SIGCONT');
  }

  finish(): void {
    this.cont();
    if (this.child.connected) this.child.send('finish');
  }

  kill(): void {
    this.child.kill('SIGKILL');
  }

  private take(message: CounterMessage): void {
    switch (message.type) {
      case 'ready':
        this.isReady = true;
        return;
      case 'inside':
        if (!this.isStopped) this.onInside();
        return;
      case 'outside':
        this.writes.push({
          token: message.token,
          after: message.after,
          outcome: message.outcome,
        });
        return;
      case 'refused':
        this.refused += 1;
        return;
      case 'fault':
        this.faults.push(`a client met an error that nobody expects: ${message.what}`);
        return;
      case 'done':
        this.isDone = true;
        return;
    }
  }
}

export async function runPausedClients(
  resource: Resource,
  { endpoints, minutes, seed, signal }: PausedPlan,
): Promise<GuardRow> {
  const { place, server } = resource;
  const { kind } = place;
  const name = `paused/${kind}`;
  const plan: HolderPlan = { endpoints, lock: name, ttlMs: TTL_MS, place, cell: name };
  const access = await openAccess(place, name);
  const clients = Array.from({ length: CLIENTS }, () => new CountingProcess(plan, signal));
  try {
    await allAre(clients, 'ready', (each) => each.isReady, READY_MS_MAX);
    const pauses = await stopAndGo(clients, minutes, new Prng(seed));
    for (const client of clients) client.finish();
    await allAre(clients, 'done', (each) => each.isDone || each.end !== null, LAST_WORDS_MS);
    await allAre(clients, 'gone', (each) => each.end !== null, LAST_WORDS_MS);
    return { kind, server, pauses, ...resultOf(clients, Number(await access.read())) };
  } finally {
    for (const client of clients) client.kill();
    await access.close();
  }
}

/** Waits until every client is so. A client that has ended before it was is told at once. */
async function allAre(
  clients: readonly CountingProcess[],
  what: string,
  look: (client: CountingProcess) => boolean,
  timeoutMs: number,
): Promise<void> {
  const isSo = (client: CountingProcess): boolean => {
    const found = look(client);
    if (!found) client.demandAlive();
    return found;
  };
  await waitFor(`every client to be ${what}`, () => clients.every(isSo), timeoutMs);
}

/** @param last token in the cell at the end; 0 when it is empty. */
function resultOf(
  clients: readonly CountingProcess[],
  last: number,
): Omit<GuardRow, 'kind' | 'server' | 'pauses'> {
  const all = clients.flatMap((client) => client.writes);
  const { lost, applied, faults: faultsInCell } = writtenCell(all, last);
  const faults = [...clients.flatMap((client) => client.faults), ...faultsInCell];
  for (const { end, isDone } of clients) {
    if (end !== 0 || !isDone) faults.push(`a client ended with ${end}`);
  }
  const count = (outcome: WriteRecord['outcome']): number =>
    all.filter((each) => each.outcome === outcome).length;
  const refused = clients.reduce((sum, each) => sum + each.refused, 0);
  return { writes: count('accepted'), refused, unknown: count('unknown'), applied, lost, faults };
}

/** Stops one client after the other, before they write or in the middle of it. Gives how often. */
async function stopAndGo(
  clients: readonly CountingProcess[],
  minutes: number,
  prng: Prng,
): Promise<number> {
  const endMs = performance.now() + minutes * 60_000;
  let pauses = 0;
  for (;;) {
    const victim = await nextInside(clients, endMs - performance.now());
    if (victim === null) break;
    const isInWrite = prng.below(2) === 1;
    if (isInWrite) victim.stop(UNTIL_WRITE_MS + prng.below(WRITE_MS_SPREAD), STOP_IN_WRITE_MS);
    else victim.stop(0, STOP_MS);
    pauses += 1;
    const restMs = REST_MS_LEAST + prng.below(REST_MS_SPREAD);
    await new Promise((resolve) => setTimeout(resolve, restMs));
  }
  await new Promise((resolve) => setTimeout(resolve, STOP_IN_WRITE_MS + 500));
  return pauses + (await stopUntilRefused(clients));
}

/** The random stops of a short run may cause no stale write. Returns how many it adds. */
async function stopUntilRefused(clients: readonly CountingProcess[]): Promise<number> {
  let pauses = 0;
  while (pauses < FURTHER_STOPS_MAX && clients.every(({ refused }) => refused === 0)) {
    const victim = await nextInside(clients, READY_MS_MAX);
    if (victim === null) break;
    victim.stop(0, STOP_MS);
    pauses += 1;
    await new Promise((resolve) => setTimeout(resolve, STOP_MS + REST_MS_LEAST));
  }
  return pauses;
}

/** The next client that has read and not yet written, or null when there is none for so long. */
function nextInside(
  clients: readonly CountingProcess[],
  waitMs: number,
): Promise<CountingProcess | null> {
  return new Promise((resolve) => {
    const settle = (victim: CountingProcess | null): void => {
      clearTimeout(late);
      for (const client of clients) client.onInside = () => undefined;
      resolve(victim);
    };
    const late = setTimeout(() => settle(null), Math.max(0, waitMs));
    for (const client of clients) client.onInside = () => settle(client);
  });
}
