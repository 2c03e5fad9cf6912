/** Plays the scenes of the reference's table of behaviour, and compares a guard with its column. */
import { readFileSync } from 'node:fs';
import type { Test } from 'tap';
import { projectFile } from '../repo/paths.js';
import { reader, writer } from './fences.js';
import { HoldingRelay } from './holding-relay.js';
import { ReplyRelay } from './reply-relay.js';
import type { ResourceAccess } from './resource.js';

export type Access = Pick<ResourceAccess, 'write' | 'claim' | 'read' | 'close'>;

export interface Subject {
  /** The heading of its column. */
  readonly column: string;
  /** Of the store; 0 if no network is between it and the guard. */
  readonly port: number;
  /** Bytes of the request that makes a write take effect. */
  readonly lastBytes: string;
  /** A guard with its defaults for one value, whose lock has the same name. */
  open(name: string, port: number): Promise<Access>;
  /** Takes the store's mark back to nothing, as a restore may. */
  loseMark(name: string): Promise<unknown>;
  /** For a store without a port: how a newer write ends while an older one is under way. */
  overtake?(name: string): Promise<unknown>;
}

type Scene = (t: Test, subject: Subject, name: string) => Promise<string>;

/** `passes`, or the code of the error. */
function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'passes',
    (error) => String(error.code ?? error),
  );
}

async function open(t: Test, subject: Subject, name: string, port = subject.port) {
  const access = await subject.open(name, port);
  t.teardown(() => access.close());
  return access;
}

/** The value is `late` exactly if the write of that text has passed. */
async function lateWrite(t: Test, access: Access, write: Promise<unknown>): Promise<string> {
  const outcome = await outcomeOf(write);
  t.equal((await access.read()) === 'late', outcome === 'passes');
  return outcome;
}

const SCENES: Readonly<Record<string, Scene>> = {
  'a stale write': async (t, subject, name) => {
    const access = await open(t, subject, name);
    await access.claim(writer(6, name));
    return lateWrite(t, access, access.write(writer(5, name), 'late'));
  },
  'a stale read': async (t, subject, name) => {
    const access = await open(t, subject, name);
    await access.write(writer(6, name), 'newer');
    const outcome = await outcomeOf(access.claim(writer(5, name)));
    t.equal(await outcomeOf(access.claim(reader(5, name))), outcome, "a reader's too");
    return outcome;
  },
  "a reader's write": async (t, subject, name) => {
    const access = await open(t, subject, name);
    await access.write(writer(5, name), 'first');
    const outcome = await lateWrite(t, access, access.write(reader(5, name), 'late'));
    t.equal(await outcomeOf(access.write(reader(6, name), 'late')), outcome);
    return outcome;
  },
  'a repeated call': async (t, subject, name) => {
    if (subject.port === 0) return 'cannot happen';
    const relay = await ReplyRelay.start(subject.port);
    const [access, other] = [
      await open(t, subject, name, relay.port),
      await open(t, subject, name),
    ];
    t.teardown(() => relay.close());
    await access.write(writer(5, name), 'first');
    const lost = relay.loseReplyTo(subject.lastBytes);
    const outcome = outcomeOf(access.write(writer(5, name), 'repeated'));
    const request = await lost;
    t.equal(await other.read(), 'repeated');
    await other.write(writer(5, name), 'between');
    request.repeat();
    t.match(await outcome, /^(passes|UNKNOWN_OUTCOME|Error: Connection terminated)/);
    return (await other.read()) === 'between' ? 'runs once' : 'runs twice';
  },
  'a lost mark': async (t, subject, name) => {
    const [former, access] = [await open(t, subject, name), await open(t, subject, name)];
    await access.claim(writer(6, name));
    await subject.loseMark(name);
    await former.write(writer(5, name), 'by the former holder');
    const outcome = await lateWrite(t, access, access.write(writer(6, name), 'late'));
    await t.resolves(access.write(writer(7, name), 'anew'));
    return outcome;
  },
  'a paused holder': async (t, subject, name) => {
    if (subject.overtake !== undefined) {
      await t.rejects(subject.overtake(name), /locked|timeout/);
      return 'blocks';
    }
    const relay = await HoldingRelay.start(subject.port);
    const [paused, next] = [await open(t, subject, name, relay.port), await open(t, subject, name)];
    t.teardown(() => relay.close());
    await paused.write(writer(5, name), 'first');
    relay.holdFrom(subject.lastBytes);
    const late = outcomeOf(paused.write(writer(5, name), 'late'));
    await relay.holds();
    await next.write(writer(6, name), 'newer');
    relay.letGo();
    t.not(await late, 'passes');
    t.equal(await next.read(), 'newer');
    return 'is overtaken';
  },
};

/** What the reference says of one guard: by scene, the text before any comma. */
export function documentedBehaviour(column: string): Record<string, string> {
  const page = readFileSync(projectFile('docs/reference/guards.md'), 'utf8');
  const table = /^## Behaviour\n.*?(^\|.*?)\n\n/ms.exec(page)?.[1] ?? '';
  const [headings = [], , ...rows] = table.split('\n').map((line) => line.split(/ ?\| ?/));
  const at = headings.indexOf(column);
  return Object.fromEntries(
    rows.map((row) => [row[1], row[at]?.replaceAll('*', '').split(',')[0]]),
  );
}

export async function checkBehaviour(t: Test, subject: Subject): Promise<void> {
  const observed: Record<string, string> = {};
  for (const [at, [scene, play]] of Object.entries(SCENES).entries()) {
    await t.test(scene, async (t) => {
      observed[scene] = await play(t, subject, `behaviour-${at}`);
    });
  }
  t.strictSame(observed, documentedBehaviour(subject.column), `the column ${subject.column}`);
}
