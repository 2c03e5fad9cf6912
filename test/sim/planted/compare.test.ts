/** What counts as the catch of a planted bug, over images that only pretend to simulate. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import t from 'tap';
import { compare } from './planted.js';

function imageOf(body: string): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'holdfast-image-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  mkdirSync(path.join(folder, 'test/sim'), { recursive: true });
  writeFileSync(path.join(folder, 'test/sim/chaos.js'), `exports.runChaos = () => { ${body} };`);
  return folder;
}

t.test('a crash is no catch, and a run that does not end is not clean', async (t) => {
  const failing = imageOf("return { problems: ['fifo: overtaken'] };");
  const clean = imageOf('return { problems: [] };');
  t.match(await compare(failing, clean), { seeds: 1, checker: 'fifo' });
  await t.rejects(compare(imageOf('throw new Error();'), clean), /ended with 1/);
  await t.rejects(compare(failing, imageOf('process.kill(process.pid, 9);')), /with SIGKILL/);
  await t.rejects(compare(failing, imageOf('for (;;);'), 5_000), /did not end without the bug/);
  await t.rejects(compare(imageOf('for (;;);'), clean, 100), /no end of its seeds in 100 ms/);
});
