/** When a gateway leaves a silent node of another shard, on a virtual clock. */
import { mock } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import {
  PROBE_HURRIED_GAP_MS,
  PROBE_LATE_MS,
  PROBE_OVERTAKEN_MS,
} from '../../../src/gateway/limits.js';
import { type Finding, firstReady, Readiness } from '../../../src/gateway/shards/readiness.js';

const STEP_MS = 10;
const ready = (term: number, ageMs = 0): Finding => ({
  verdict: 'ready',
  election: { term, ageMs },
});

/** Each node gives its entry of `findings`, and at null it never answers. */
function shardOf(t: Test, findings: (Finding | null)[]) {
  let nowMs = 1;
  t.capture(performance, 'now', () => nowMs);
  mock.timers.enable({ apis: ['setTimeout'] });
  t.teardown(() => mock.timers.reset());
  const readiness = new Readiness(
    async ({ port }) => findings[port] ?? new Promise(() => undefined),
  );
  const nodes = readiness.use(findings.map((_, port) => ({ host: '', port })));
  const pass = async (ms: number): Promise<void> => {
    await turn();
    for (const untilMs = nowMs + ms; nowMs < untilMs; await turn()) {
      nowMs += STEP_MS;
      mock.timers.tick(STEP_MS);
    }
  };
  return { nodes, pass };
}

const OLDER: Finding = { verdict: 'ready' };
const CASES = [
  ['soon after an election', ready(5), ready(6), [true, true]],
  ['later if the leader is heard elsewhere', ready(5), ready(5), [false, true]],
  ['only by timeout if the leader is silent for all', ready(5), ready(5, 1_000), [false, false]],
  ['only by timeout if it is older', OLDER, ready(6), [false, false]],
] as const;

for (const [when, before, after, wanted] of CASES) {
  t.test(`a silent node is left ${when}`, async (t) => {
    const findings: (Finding | null)[] = [before, before];
    const { nodes, pass } = shardOf(t, findings);
    await pass(STEP_MS);
    findings.splice(0, 2, null, after);
    for (const node of nodes) node.hurry();
    await pass(PROBE_LATE_MS + PROBE_HURRIED_GAP_MS);
    const isSoon = nodes[0]?.isLeftBehind(nodes);
    await pass(PROBE_OVERTAKEN_MS);
    t.strictSame([isSoon, (await firstReady(nodes, 0)) === nodes[1]], wanted);
  });
}

t.test('a term that was higher from the start is no election', async (t) => {
  const findings: (Finding | null)[] = [ready(5), ready(90)];
  const { nodes, pass } = shardOf(t, findings);
  await pass(STEP_MS);
  findings[0] = null;
  for (const node of nodes) node.hurry();
  await pass(PROBE_LATE_MS + PROBE_OVERTAKEN_MS);
  t.equal(nodes[0]?.isLeftBehind(nodes), false);
});

t.test('a node whose probe hangs is left only once it answers no hops either', async (t) => {
  const findings: (Finding | null)[] = [ready(5), ready(5)];
  const { nodes, pass } = shardOf(t, findings);
  await pass(STEP_MS);
  findings[0] = null;
  for (const node of nodes) node.hurry();
  await pass(PROBE_OVERTAKEN_MS / 2);
  nodes[0]?.onHopAnswered();
  await pass(PROBE_OVERTAKEN_MS - STEP_MS);
  t.notOk(nodes[0]?.isLeftBehind(nodes));
  await pass(PROBE_OVERTAKEN_MS);
  t.ok(nodes[0]?.isLeftBehind(nodes));
});

t.test('the first request for a shard does not wait out its silent nodes', async (t) => {
  const { nodes, pass } = shardOf(t, [null, null, ready(5)]);
  const chosen = firstReady(nodes, 60_000);
  await pass(PROBE_LATE_MS);
  t.equal(await Promise.race([chosen, turn()]), nodes[2]);
});
