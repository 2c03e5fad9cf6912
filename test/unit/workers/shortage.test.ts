/** A thread that cannot start fails or delays its job, and never ends the process. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import t from 'tap';
import { withOpenFiles } from '../../cluster/harness/open-files.js';
import { compiledFile } from '../../repo/paths.js';

for (const shortage of ['files', 'threads']) {
  t.test(`workers outlast a lack of ${shortage}`, async (t) => {
    const program = compiledFile('test/unit/workers/without-threads.ts');
    const [command = '', ...words] = [...withOpenFiles(512), process.execPath, program, shortage];
    const { stdout } = await promisify(execFile)(command, words);
    t.strictSame(stdout.trim().split('\n'), [
      'started',
      'a worker thread could not start',
      'the history goes on at 1, failed: false',
      'the job is done',
    ]);
  });
}
