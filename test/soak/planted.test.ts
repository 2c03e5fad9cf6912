/** The soak fails when processes leak, and names them. */
import { spawnSync } from 'node:child_process';
import t from 'tap';
import { compiledFile } from '../repo/paths.js';

t.test('a leak of memory, descriptors or disk space fails the soak', async (t) => {
  const words = [compiledFile('test/soak/main.ts'), '--minutes=6', '--plant-leaks'];
  const { status, stdout } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  t.equal(status, 1);
  t.match(stdout, 'FAULT node 1: residentMib grows');
  t.match(stdout, 'FAULT node 2: descriptors grows');
  t.match(stdout, 'FAULT node 3: diskMib grows');
  t.match(stdout, 'FAULT TypeScript: residentMib grows');
});
