/**
 * Adapts the production lock machine to the model's types. Learns the 128-bit id of each symbolic
 * lease and session from the results, and checks that the mapping is one-to-one.
 */

import { LockMachine } from '../../src/core/locks/lock-machine.js';
import type { MachineCounts } from '../../src/core/locks/machine-reader.js';
import { Outcome } from '../../src/core/locks/outcome.js';
import type { LockPage } from '../../src/core/locks/queries/lock-state.js';
import type { OwnLeasePage } from '../../src/core/locks/queries/lookups.js';
import { CommandQueue } from '../../src/core/locks/runs/command-queue.js';
import { Run } from '../../src/core/locks/runs/run.js';
import type { RestoreInputs } from '../../src/core/locks/snapshot/restored-state.js';
import { MachineRestorer } from '../../src/core/locks/snapshot/restorer.js';
import { CommandKind, FEATURE_LEVEL_MAX } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import type { Settings } from '../../src/schema/settings.js';
import { fillCommand, type Id } from './command-bytes.js';
import type {
  ModelCommand,
  ModelCompletion,
  ModelEvent,
  ModelLock,
  ModelLookup,
  ModelOutcome,
  ModelStep,
} from './model-types.js';
import { checkUsage, comparableOptions } from './production-views.js';
import { rowOf } from './run-row.js';

const decoder = new TextDecoder('utf-8', { fatal: true });
const encoder = new TextEncoder();
const DIGEST_KEY = Uint32Array.of(0x01234567, 0x89abcdef, 0xfedcba98, 0x76543210);
/** Stands for every session and lease that was never issued. */
const UNKNOWN: Id = [0xdead, 0xbeef, 1, 2];

function hexOf(id: Id): string {
  return id.map((word) => (word >>> 0).toString(16).padStart(8, '0')).join('');
}

/** Symbols and their ids, each the other's only partner. */
class Symbols {
  private readonly ids = new Map<string, Id>();
  private readonly symbols = new Map<string, string>();

  /** Says that `symbol` has `id`, for ever. */
  learn(symbol: string, id: Id): void {
    const known = this.symbols.get(hexOf(id));
    if (known !== undefined || this.ids.has(symbol)) {
      throw new Error(`id ${hexOf(id)} given to ${symbol}, which is that of ${known}`);
    }
    this.ids.set(symbol, id);
    this.symbols.set(hexOf(id), symbol);
  }

  idOf(symbol: string): Id {
    return this.ids.get(symbol) ?? UNKNOWN;
  }

  symbolOf(id: Id): string | undefined {
    return this.symbols.get(hexOf(id));
  }
}

/** One production machine that applies one log. */
export class ProductionMachine {
  machine: LockMachine;
  private readonly symbols = new Symbols();
  private readonly secrets = new Map<string, Id>();
  private readonly queue = new CommandQueue();
  private readonly command = this.queue.add();
  private readonly outcome = new Outcome();
  private sessionsOpened = 0;
  private index = 0;
  /**
   * The machine pauses after so many steps; `repeats` counts the commands that this interrupted.
   */
  stepsMax = Number.POSITIVE_INFINITY;
  repeats = 0;
  /** False turns the fast path off; `inRuns` counts what it took. */
  usesRuns = true;
  readonly inRuns = { grants: 0, releases: 0 };
  private readonly run = new Run();

  constructor(
    settings: Settings,
    private readonly digestKey: Uint32Array = DIGEST_KEY,
  ) {
    this.machine = new LockMachine(settings, digestKey);
  }

  /**
   * Goes on with a machine that was restored from this one's snapshot, with other hash seeds.
   * Returns the chunks. Throws when the rows are refused, or the digest or the usage differs.
   */
  restart(chunkBytes: number, rowsAtOnce: number): Uint8Array[] {
    const chunks = this.snapshot(chunkBytes);
    const restorer = new MachineRestorer(this.digestKey, Uint32Array.of(this.index, chunkBytes));
    for (const chunk of chunks) {
      restorer.add(chunk);
      while (!restorer.step(rowsAtOnce));
    }
    const restored = restorer.finish();
    if (restored === null) throw new Error(`the snapshot is refused: ${restorer.fault}`);
    const digests = [this.machine.digest(), restored.digest()];
    if (digests[0] !== digests[1]) throw new Error(`digest ${digests[1]}, wanted ${digests[0]}`);
    if (JSON.stringify(this.machine.counts) !== JSON.stringify(restored.counts)) {
      throw new Error(`counts ${JSON.stringify(restored.counts)}`);
    }
    checkUsage(restored);
    this.machine = restored;
    return chunks;
  }

  /** Goes on with the state that a restore makes of this one. */
  restore(inputs: RestoreInputs): void {
    this.machine = this.machine.restored(inputs, this.digestKey);
  }

  /** The machine that a cluster of this key begins with. */
  restored(inputs: RestoreInputs, key: number): LockMachine {
    return this.machine.restored(inputs, new Uint32Array(4).fill(key));
  }

  get grantsFrom(): number {
    return this.machine.grantsFrom;
  }

  /** What a restorer says of these chunks, '' when it takes them. */
  faultOf(chunks: readonly Uint8Array[]): string {
    const restorer = this.restorerOf(chunks);
    if (restorer.fault === '') restorer.finish();
    return restorer.fault;
  }

  /** Every field in these chunks as one text, whatever the order of their rows. */
  contentOf(chunks: readonly Uint8Array[]): string {
    const restorer = this.restorerOf(chunks);
    const restored = restorer.finish();
    if (restored === null) throw new Error(`the snapshot is refused: ${restorer.fault}`);
    if (restored.featureLevel < FEATURE_LEVEL_MAX) restored.raiseLevel(FEATURE_LEVEL_MAX);
    return `${restored.digest()} at ${restored.now}, entry ${restored.appliedIndex}`;
  }

  private restorerOf(chunks: readonly Uint8Array[]): MachineRestorer {
    const restorer = new MachineRestorer(this.digestKey, new Uint32Array(2));
    for (const chunk of chunks) {
      restorer.add(chunk);
      while (!restorer.step(100));
      if (restorer.fault !== '') break;
    }
    return restorer;
  }

  snapshot(chunkBytes: number): Uint8Array[] {
    const chunks: Uint8Array[] = [];
    this.machine.writeSnapshot(chunkBytes, (chunk) => chunks.push(chunk.slice()));
    return chunks;
  }

  /** Applies one entry at `stamp` (cluster time, ms, never falling) and says all that it gave. */
  apply(stamp: number, commands: readonly ModelCommand[], featureLevel = 1): ModelStep {
    this.beginEntry(stamp, featureLevel);
    const outcomes = commands.map((command) => this.applyCommand(command));
    return this.endEntry(outcomes);
  }

  /** The first part of an entry. Its 128 bits follow from its index, as if the leader drew them. */
  beginEntry(stamp: number, featureLevel = 1, floor = 0, restartsGrace = false): void {
    this.machine.allowSteps(this.stepsMax);
    if (featureLevel > this.machine.featureLevel) this.machine.raiseLevel(featureLevel);
    this.index += 1;
    const { index } = this;
    const bits = [1, 2, 3, 4].map((lane) => Math.imul(index * 8 + lane, 0x9e3779b1) >>> 0);
    const [bits0 = 0, bits1 = 0, bits2 = 0, bits3 = 0] = bits;
    this.machine.beginEntry(index, stamp, bits0, bits1, bits2, bits3, floor, restartsGrace);
  }

  /** Finishes the paused work, and leaves the machine as few steps as it may have. */
  private resume(): void {
    do this.machine.allowSteps(this.stepsMax);
    while (!this.machine.resume());
  }

  /** One command of the entry. */
  applyCommand(command: ModelCommand): ModelOutcome {
    const { session, lease, targetSession, secret } = command;
    const named = targetSession === undefined ? `lease ${lease}` : `session ${targetSession}`;
    const isNamed = lease !== undefined || targetSession !== undefined;
    this.resume();
    this.learnLeases();
    this.queue.clear();
    fillCommand(
      this.queue.add(),
      command,
      session === undefined ? null : this.symbols.idOf(`session ${session}`),
      isNamed ? this.symbols.idOf(named) : null,
      secret === undefined ? null : (this.secrets.get(`session ${secret}`) ?? UNKNOWN),
    );
    if (this.usesRuns) this.machine.applyRun(this.queue, this.run);
    if (this.queue.isEmpty) return this.takeRow();
    while (!this.machine.apply(this.command, this.outcome)) {
      this.repeats += 1;
      this.resume();
    }
    this.learnLeases();
    return this.plainOutcome(this.outcome);
  }

  private takeRow(): ModelOutcome {
    const { outcome, event } = rowOf(this.run, 0, this.machine.now);
    this.inRuns[this.run.isGrant(0) ? 'grants' : 'releases'] += 1;
    Object.assign(this.machine.events.add(), event);
    return this.plainOutcome(outcome);
  }

  /** Ends the entry that answered `outcomes`. */
  endEntry(outcomes: ModelOutcome[]): ModelStep {
    this.resume();
    this.machine.endEntry();
    return { outcomes, completions: this.takeCompletions(), events: this.takeEvents() };
  }

  /** What a read of `name` shows. */
  get(name: string): ModelLock {
    const bytes = encoder.encode(name);
    const reading = this.machine.get(bytes, 0, bytes.length, 1_000);
    return {
      token: reading?.holder?.token ?? 0,
      since: reading?.holder?.since ?? 0,
      deadline: reading?.holder?.deadline ?? 0,
      places: reading?.queue.map(({ place }) => place) ?? [],
    };
  }

  /** What became of the request id of `command`, in the words of the machine, and its outcome. */
  lookup(command: ModelCommand): ModelLookup {
    this.outcome.reset();
    const state = this.lookupState(command);
    // Whoever asks says so: the record of a wait that stands has no code of its own.
    if (state === 'queued') this.outcome.code = OutcomeCode.Queued;
    return { state, outcome: this.plainOutcome(this.outcome) };
  }

  private lookupState({ request, principal, session }: ModelCommand): ModelLookup['state'] {
    const { machine, outcome } = this;
    if (request.kind === 'none') return 'unknown';
    if (request.kind === 'free') {
      return machine.lookupFree(principal, encoder.encode(request.id), outcome);
    }
    const reading = machine.findSession(principal, ...this.symbols.idOf(`session ${session}`));
    if (reading === null) return 'unknown';
    return machine.lookupSequence(reading.slot, request.sequence, outcome);
  }

  /** Records that a memory scrub of all five tables takes for flipped. */
  scrubMemory(): number {
    let flipped = 0;
    for (let table = 0; table < 5; table += 1) flipped += this.machine.scrubMemory(2 ** 26);
    return flipped;
  }

  digest(): string {
    return this.machine.digest();
  }

  get counts(): MachineCounts {
    return this.machine.counts;
  }

  /** The names of locks under `prefix` in the order of the list, page by page of `limit`. */
  list(prefix: string, limit: number): string[] {
    const names: string[] = [];
    let cursor: Uint8Array | null = null;
    do {
      const page: LockPage = this.machine.list([encoder.encode(prefix)], cursor, limit, 2);
      names.push(...page.locks.map(({ name }) => decoder.decode(name)));
      cursor = page.cursor;
    } while (cursor !== null);
    return names;
  }

  /** `lease 17`, `session 3`; a new id is learnt where it may be new. */
  private subjectOf(outcome: Outcome): string {
    const id: Id = [outcome.id0, outcome.id1, outcome.id2, outcome.id3];
    if (id.every((word) => word === 0)) return '';
    const known = this.symbols.symbolOf(id);
    if (known !== undefined) return known;
    if (outcome.code !== OutcomeCode.Ok || outcome.replay)
      throw new Error(`id from nowhere: ${id}`);
    const isTakeOver = outcome.kind === CommandKind.SessionTakeOver;
    const isSession = isTakeOver || outcome.kind === CommandKind.SessionOpen;
    if (isSession) this.sessionsOpened += 1;
    const symbol = isSession ? `session ${this.sessionsOpened}` : `lease ${outcome.token}`;
    this.symbols.learn(symbol, id);
    const { secret0, secret1, secret2, secret3 } = outcome;
    if (isSession) this.secrets.set(symbol, [secret0, secret1, secret2, secret3]);
    if (isTakeOver) this.learnMovedLeases(id);
    return symbol;
  }

  /** The leases of a session that has just taken another over have new ids. */
  private learnMovedLeases(session: Id): void {
    this.resume();
    const reading = this.machine.findSession(this.command.principal, ...session);
    if (reading === null) throw new Error('the session of a take-over is not found');
    for (let after: number | null = 0; after !== null; ) {
      const page: OwnLeasePage = this.machine.listOwnLeases(reading.slot, after);
      for (const { id, holder } of page.leases) this.symbols.learn(`lease ${holder.token}`, id);
      after = page.nextToken;
    }
  }

  private plainOutcome(outcome: Outcome): ModelOutcome {
    return {
      code: outcome.code,
      kind: outcome.kind,
      replay: outcome.replay,
      entryTime: outcome.entryTime,
      subject: this.subjectOf(outcome),
      token: outcome.token,
      revision: outcome.revision,
      deadline: outcome.deadline,
      ttlMs: outcome.ttlMs,
      ahead: outcome.ahead,
      cause: outcome.cause,
      holderSince: outcome.holderSince,
      holderPrincipal: outcome.holderPrincipal,
      blob: decoder.decode(outcome.blob),
    };
  }

  /** A wait that was granted in this entry tells its lease's id, which a replay may repeat. */
  private learnLeases(): void {
    const { completions } = this.machine;
    for (let i = 0; i < completions.count; i += 1) this.subjectOf(completions.at(i).outcome);
  }

  private takeCompletions(): ModelCompletion[] {
    const { completions } = this.machine;
    const taken: ModelCompletion[] = [];
    for (let i = 0; i < completions.count; i += 1) {
      const { place, outcome } = completions.at(i);
      taken.push({ place, outcome: this.plainOutcome(outcome) });
    }
    return taken;
  }

  private takeEvents(): ModelEvent[] {
    const { events } = this.machine;
    const taken: ModelEvent[] = [];
    for (let i = 0; i < events.count; i += 1) {
      const event = events.at(i);
      const { kind, revision, token, place, cause, principal } = event;
      const name = decoder.decode(this.machine.eventName(event));
      const options = comparableOptions(event.options);
      taken.push({
        kind,
        revision,
        name,
        token,
        place,
        cause,
        principal,
        ...(options && { options }),
      });
    }
    return taken;
  }
}
