import { closeSync, openSync } from 'node:fs';
import t, { type Test } from 'tap';
import { type ChaosPlan, runChaos } from '../../chaos/chaos-run.js';
import { Namespaces } from '../../chaos/namespaces.js';
import { sized } from '../../cluster/acceptance/size.js';
import { buildNodeImage } from '../../cluster/harness/node-image.js';

const MINUTES = sized(0.07, 0.5);
/** The same faults each time: other seeds are for runs of minutes (npm run chaos). */
const SEED = 1;
const RUN_MS_MAX = 400_000;

/** Runs it, with its output as comments. A fault that the machine does not permit is a failure. */
async function run(t: Test, plan: Partial<ChaosPlan>) {
  const lines: string[] = [];
  const say = (line: string): void => {
    lines.push(line);
    if (line.startsWith('SKIPPED')) t.fail(line);
    else t.comment(line);
  };
  const status = await runChaos({ minutes: MINUTES, seed: SEED, ...plan, say });
  return { status, lines };
}

t.test(
  'real processes under fire for seconds: nothing is violated',
  { timeout: RUN_MS_MAX },
  async (t) => {
    const { status, lines } = await run(t, {});
    t.equal(status, 0);
    t.match(lines.join('\n'), /asked again: [1-9]/);
    t.match(lines.join('\n'), /sent twice at once: [1-9]/);
    t.match(lines.join('\n'), /cut within their frame: [1-9]/);
  },
);

t.test('a repeat that is answered otherwise is a violation', { timeout: RUN_MS_MAX }, async (t) => {
  const find = 'answerStored(state, results.load(slot), outcome);';
  const replace = `${find}\n  outcome.entryTime += 1;`;
  const file = 'core/locks/dedup/requests.ts';
  const nodeProgram = buildNodeImage(t, 'chaos-repeat', [{ file, find, replace }]);
  const { status, lines } = await run(t, { nodeProgram });
  t.equal(status, 1);
  t.match(lines.join('\n'), /VIOLATION idempotency: \S+ was .*, then /);
});

function open(): Namespaces {
  const opened = Namespaces.open([1, 2]);
  if (typeof opened === 'string') throw new Error(`network namespaces need root: ${opened}`);
  return opened;
}

t.test('a link that cannot be cut is an error, and no fault', async (t) => {
  const namespaces = open();
  t.teardown(() => namespaces.close());
  namespaces.cut(1, 2);
  namespaces.heal();
  t.throws(() => namespaces.cut(77, 1), /route replace blackhole .*namespace/);
});

t.test('a link that is not cut, though nothing failed, is found before the run', async (t) => {
  const { cut } = Namespaces.prototype;
  Namespaces.prototype.cut = () => () => undefined;
  t.teardown(() => {
    Namespaces.prototype.cut = cut;
  });
  t.throws(() => Namespaces.open([1, 2]), /cut links: .* node 1 reaches node 2/);
});

t.test('three runs have three networks, also while that of a former run lingers', async (t) => {
  const former = open();
  const lingering = openSync(`/var/run/netns/${former.prefix(1).at(-1)}`, 'r');
  t.teardown(() => closeSync(lingering));
  former.close();
  const hosts = [1, 2, 3].map(() => {
    const namespaces = open();
    t.teardown(() => namespaces.close());
    return namespaces.host(1);
  });
  t.equal(new Set(hosts).size, 3);
});
