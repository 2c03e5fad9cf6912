/** `verify` checks ten million events in a small heap, although no lock name is used twice. */
import { execFileSync } from 'node:child_process';
import t from 'tap';

const EVENTS = 10_000_000;
const MIB = 1 << 20;
const urlOf = (file: string): string => JSON.stringify(new URL(file, import.meta.url));

const PROGRAM = `
  import { Findings } from ${urlOf('../../../src/ops/verify/finding.js')};
  import { checkStream } from ${urlOf('../../../src/ops/verify/stream-check.js')};
  import { SyntheticStream } from ${urlOf('./synthetic-stream.js')};
  const [findings, heaps] = [new Findings(), []];
  let pages = 0;
  const node = new SyntheticStream(${EVENTS}, () => {
    if (++pages % 500 !== 0) return;
    gc();
    heaps.push(process.memoryUsage().heapUsed);
  });
  const { events } = await checkStream(node, findings);
  console.log(JSON.stringify({ events, findings: findings.items, heaps }));
`;

t.setTimeout(0);

t.test('ten million events fit in a heap of 256 MiB', async (t) => {
  const flags = ['--max-old-space-size=256', '--expose-gc', '--input-type=module'];
  const output = execFileSync(process.execPath, [...flags, '-e', PROGRAM], { encoding: 'utf8' });
  const { events, findings, heaps } = JSON.parse(output);
  t.strictSame({ events, findings }, { events: EVENTS, findings: [] });
  const [first, most] = [heaps[0] / MIB, Math.max(...heaps) / MIB];
  t.ok(most - first < 4, `the live heap went from ${first.toFixed(1)} to ${most.toFixed(1)} MiB`);
});
