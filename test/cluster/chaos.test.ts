import { closeSync, openSync } from 'node:fs';
import t, { type Test } from 'tap';
import { type ChaosPlan, runChaos } from '../chaos/chaos-run.js';
import { Namespaces } from '../chaos/namespaces.js';
import { buildNodeImage } from './node-image.js';

const MINUTES = 0.12;
/** The same faults each time: other seeds are for runs of minutes (npm run chaos). */
const SEED = 1;
const RUN_MS_MAX = 400_000;

/** Runs it. What it said is in the test's output; what the machine forbids is a skipped test. */
async function run(t: Test, plan: Partial<ChaosPlan>) {
  const lines: string[] = [];
  const say = (line: string): void => {
    lines.push(line);
    if (line.startsWith('SKIPPED')) t.pass(line, { skip: true });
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
  const find = 'answerStored(state, slot, outcome);';
  const replace = `${find}\n  outcome.entryTime += 1;`;
  const file = 'core/locks/requests.ts';
  const nodeProgram = buildNodeImage(t, 'chaos-repeat', [{ file, find, replace }]);
  const { status, lines } = await run(t, { nodeProgram });
  t.equal(status, 1);
  t.match(lines.join('\n'), /VIOLATION idempotency: \S+ was .*, then /);
});

let mayCut = false;

t.test('a link that cannot be cut is an error, and no fault', async (t) => {
  const namespaces = Namespaces.open([1, 2]);
  if (typeof namespaces === 'string') {
    t.pass(`SKIPPED: cut links, not permitted here: ${namespaces}`, { skip: true });
    return;
  }
  mayCut = true;
  t.teardown(() => namespaces.close());
  namespaces.cut(1, 2);
  namespaces.heal();
  t.throws(() => namespaces.cut(77, 1), /route replace blackhole .*namespace/);
});

t.test('a link that is not cut, though nothing failed, is found before the run', async (t) => {
  const { cut } = Namespaces.prototype;
  Namespaces.prototype.cut = () => undefined;
  t.teardown(() => {
    Namespaces.prototype.cut = cut;
  });
  if (mayCut) t.throws(() => Namespaces.open([1, 2]), /cut links: .* node 1 reaches node 2/);
  else t.pass('SKIPPED: cut links, not permitted here', { skip: true });
});

t.test('three runs have three networks, also while that of a former run lingers', async (t) => {
  if (!mayCut) {
    t.pass('SKIPPED: cut links, not permitted here', { skip: true });
    return;
  }
  const open = (): Namespaces => {
    const opened = Namespaces.open([1, 2]);
    if (typeof opened === 'string') throw new Error(opened);
    return opened;
  };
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
