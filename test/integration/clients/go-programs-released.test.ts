/** The seeded Go programs must find the known faults of a released client by themselves. */
import { spawnSync } from 'node:child_process';
import { copyFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { copyDirectory } from '../../clients/adapters/build.js';
import { VERSION_0_6_COMMIT } from '../../model/older-build.js';
import { projectFile } from '../../repo/paths.js';
import { scratchDirectory } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';
import { GO } from './go-programs.js';

t.test('the seeded programs find the faults of the Go client of 0.6.0', async (t) => {
  const cwd = path.join(scratchDirectory(t), 'go');
  await copyDirectory(GO, cwd, VERSION_0_6_COMMIT);
  for (const file of ['programs_test.go', 'programs_forms_test.go']) {
    copyFileSync(projectFile(`${GO}/${file}`), path.join(cwd, file));
  }
  const args = ['test', '-count=1', '-timeout=5m', '-run=TestNoProgramLosesADeposit', '.'];
  const env = { ...process.env, ...GO_ENVIRONMENT };
  const { stdout, stderr } = spawnSync('go', args, { cwd, env, encoding: 'utf8' });
  t.equal(stderr, '');
  t.match(stdout, /close inside at step \d+: .*has lost a deposit/, 'a close frees a plain lease');
  t.match(stdout, /waits for itself/, 'a nested acquire hangs');
});
