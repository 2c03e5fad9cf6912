/**
 * One tenant sends every command of the schema at its most expensive, while another renews, locks
 * and watches. The clock is virtual, and a turn applies a fixed number of steps.
 */
import { setImmediate as yieldToLoad } from 'node:timers/promises';
import t from 'tap';
import { MIB } from '../../../../src/collections/units.js';
import { COMMAND_ROWS, Commands } from '../../../../src/schema/commands.js';
import type { CommandRow } from '../../../../src/schema/define.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { HEAD_ROWS } from '../../../../src/schema/fields.js';
import { MODE_NAMES } from '../../../../src/schema/primitives.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import type { Reply } from '../../../../src/wire/client/reply-decoder.js';
import type { PackValue } from '../../../../src/wire/msgpack/writer.js';
import {
  isGranted,
  NOISY_PREFIX,
  NOISY_QUOTA,
  NOISY_VERBS,
  NoisyTenant,
} from '../../../cluster/security/noisy-tenant.js';
import { sized } from '../../../repo/size.js';
import { type Caller, LoneLeader, outcomeOf, tally } from './lone-leader.js';
import { ReplayedHistory } from './replayed-history.js';

const TURN_STEPS = 128;
const TURN_US = 5_000;
const QUIET_PAUSE_MS = 10;
/** The most turns that a request of the quiet tenant may take. */
const QUIET_TURNS_MAX = 10;

const history = new ReplayedHistory();
const node = new LoneLeader({}, TURN_STEPS, history).enable();
const waiting = new Map<() => boolean, () => void>();

function until(isDone: () => boolean): Promise<void> {
  return new Promise((resolve) => waiting.set(isDone, resolve));
}

function pause(ms: number): Promise<void> {
  const endUs = node.nowUs + 1_000 * ms;
  return until(() => node.nowUs >= endUs);
}

async function call(caller: Caller, operation: readonly PackValue[]): Promise<Reply> {
  const correlation = caller.send([operation]);
  await until(() => caller.replies.has(correlation));
  return caller.replies.get(correlation)!;
}

/** Runs turns until nothing waits for one. */
async function runTurns(): Promise<void> {
  while (waiting.size > 0) {
    node.nowUs += TURN_US;
    node.replica.runTimers();
    node.step();
    if (history.requests.length > 0) history.answer(node);
    history.answerQuery(node);
    for (const [isDone, resolve] of waiting) if (isDone() && waiting.delete(isDone)) resolve();
    await yieldToLoad();
  }
}

function tokenOf(subject: string, rulePrefix: string): string {
  node.change(Commands.RoleGrant, { subject, verbs: NOISY_VERBS.join(), rulePrefix });
  return node.principal(subject, subject, subject);
}

const [token, quietToken] = [tokenOf('noisy', NOISY_PREFIX), tokenOf('quiet', 'quiet/')];
const [caller, quiet] = [node.connect(token), node.connect(quietToken)];
const sent: { operation: readonly PackValue[]; reply: Reply }[] = [];
const noisy = new NoisyTenant({
  token,
  pause,
  call: async (operation) => {
    const reply = await call(caller, operation);
    sent.push({ operation, reply });
    return reply;
  },
});
await Promise.all([noisy.prepare(), runTurns()]);
const { rate: rateMax, leases: leasesMax, results: resultsMax } = NOISY_QUOTA;
node.change(Commands.QuotaSet, { scope: 'tenant', subject: '*', rateMax, leasesMax, resultsMax });

t.test('the quiet tenant gets no refusal, lost lease or ended watch', async (t) => {
  quiet.call(operationOf(Commands.Watch, { prefix: 'quiet/' }));
  const [kept, revision] = quiet.call(node.acquire('quiet/kept', { ttlMs: 1_000 })).fields;
  const replies: Reply[] = [];
  let [isOver, slowestUs, cycles] = [false, 0, 0];
  const ask = async (operation: PackValue[]): Promise<Reply> => {
    const sentUs = node.nowUs;
    replies.push(await call(quiet, operation));
    slowestUs = Math.max(slowestUs, node.nowUs - sentUs);
    return replies.at(-1)!;
  };
  const work = async (): Promise<void> => {
    for (; !isOver; cycles += 1, await pause(QUIET_PAUSE_MS)) {
      await ask(operationOf(Commands.Renew, { lease: kept as Uint8Array }));
      const lease = (await ask(node.acquire('quiet/work'))).fields[0] as Uint8Array;
      await ask(operationOf(Commands.Search, {}));
      await ask(operationOf(Commands.Release, { lease }));
    }
  };
  const disturb = async (): Promise<void> => {
    for (let round = 0; round < sized(1, 10); round += 1) await noisy.round();
    await noisy.takeOver();
  };
  const end = (): void => {
    isOver = true;
  };
  await Promise.all([work(), disturb().finally(end), runTurns()]);
  t.strictSame(tally(replies), { OK: 4 * cycles });
  t.ok(slowestUs <= QUIET_TURNS_MAX * TURN_US, `the slowest took ${slowestUs / TURN_US} turns`);
  t.equal(quiet.events.length, 1 + 2 * cycles);

  const resumed = node.connect(quietToken);
  resumed.call(operationOf(Commands.Watch, { prefix: 'quiet/', revision: Number(revision) }));
  t.ok(history.answer(node) > 0, 'the load has overrun the event ring');
  t.equal(`${resumed.events}`, `${quiet.events}`);
});

/** The operations of this command that succeeded, were queued or began a watch. */
function served({ number }: CommandRow): (readonly PackValue[])[] {
  const all = sent.filter(({ reply }) => reply.code <= ErrorCode.Watching);
  return all.map(({ operation }) => operation).filter(([kind]) => kind === number);
}

t.test('the load has every command and primitive, and only its rate holds it back', async (t) => {
  const wrong = COMMAND_ROWS.filter((row) => served(row).length > 0 !== isGranted(row));
  t.strictSame(
    wrong.map(({ name }) => name),
    [],
  );
  for (const [at, { name }] of Commands.Acquire.fields.entries()) {
    const values = served(Commands.Acquire).map((operation) => operation[HEAD_ROWS.length + at]);
    const { size } = new Set(values.filter((value) => value !== null && value !== undefined));
    t.ok(size >= (name === 'mode' ? MODE_NAMES.length : 1), name);
  }
  const limits = sent.map(({ reply }) => reply).filter(({ code }) => code === ErrorCode.Limit);
  t.strictSame([...new Set(limits.map(outcomeOf))], ['LIMIT rate']);
});

t.test('with its shares used up, another tenant and the operator go on', async (t) => {
  // The results that the quota allows would exceed this memory bound.
  const { options } = Reflect.get(node.replica, 'state');
  options.stateBytesMax = node.replica.summary().counters['state_bytes']! + MIB;
  const [disabled] = await Promise.all([noisy.fillDisabled(), runTurns()]);
  t.equal(disabled, 168);
  await Promise.all([noisy.fillResults(), runTurns()]);
  const other = node.connect(tokenOf('other', 'other/'));
  for (const each of [other, node.root]) {
    const name = `other/${node.id()}`;
    t.equal(outcomeOf(each.call(node.acquire(name))), 'OK');
    t.equal(outcomeOf(node.ask(Commands.Disable, { name }, each)), 'OK');
  }
});
