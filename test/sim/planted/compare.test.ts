/** What counts as the catch of a planted bug, over images that only pretend to simulate. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import t from 'tap';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { useVirtualTime } from '../../unit/virtual-time.js';
import { Comparison } from './compare.js';

function imageOf(body: string): string {
  const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-image-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  mkdirSync(path.join(directory, 'test/sim'), { recursive: true });
  writeFileSync(
    path.join(directory, 'test/sim/chaos.js'),
    `exports.runChaos = (seed) => { ${body} };`,
  );
  return directory;
}

function compare(image: string, untouched: string, msMax?: number) {
  return new Comparison(untouched, 'cluster', msMax).firstCatch(image, [1]);
}

t.test('a seed that fails without the bug is passed over, and its control runs once', async (t) => {
  const failing = imageOf("return { problems: ['fifo: overtaken'] };");
  const untouched = imageOf(
    "require('node:fs').appendFileSync(__dirname + '/ran', seed + ' ');" +
      "return { problems: seed === 7 ? ['fifo: overtaken'] : [] };",
  );
  const comparison = new Comparison(untouched);
  await comparison.prepare([5, 7, 3]);
  matchExactly(t, await comparison.firstCatch(failing, [7, 3, 5]), { seed: 3 });
  matchExactly(t, await comparison.firstCatch(failing, [5, 3]), { seed: 5 });
  t.equal(await comparison.firstCatch(failing, [7]), null);
  t.equal(readFileSync(path.join(untouched, 'test/sim/ran'), 'utf8'), '5 7 3 ');
});

t.test('a crash does not count as catching the bug', async (t) => {
  const failing = imageOf("return { problems: ['fifo: overtaken'] };");
  const clean = imageOf('return { problems: [] };');
  matchExactly(t, await compare(failing, clean), { seed: 1, checker: 'fifo' });
  await t.rejects(compare(imageOf('throw new Error();'), clean), /ended with 1/);
  await t.rejects(compare(failing, imageOf('process.kill(process.pid, 9);')), /with SIGKILL/);
});

t.test('a run that does not end is neither a catch nor clean', async (t) => {
  const time = useVirtualTime(t);
  const failing = imageOf("return { problems: ['fifo: overtaken'] };");
  const cases = [
    { isControlEndless: true, complaint: /did not end without the bug/ },
    { isControlEndless: false, complaint: /no end of its seeds in 100 ms/ },
  ];
  for (const { isControlEndless, complaint } of cases) {
    const endless = imageOf(
      "require('node:fs').writeFileSync(__dirname + '/started', ''); for (;;);",
    );
    const comparing = compare(isControlEndless ? failing : endless, endless, 100);
    await waitFor('the endless run', () => existsSync(path.join(endless, 'test/sim/started')));
    time.advance(100);
    await t.rejects(comparing, complaint);
  }
});
