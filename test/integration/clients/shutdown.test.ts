/** The guides' examples of a shutdown get SIGTERM in the middle of their work. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { buildAdapter } from '../../clients/adapters/build.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { javaHome } from '../../repo/java.js';
import { compiledFile, projectFile } from '../../repo/paths.js';
import { scratchDirectory } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';

const scratch = scratchDirectory(t);
const cluster = await Cluster.start({ test: t, nodes: 1 });
const rival = await connect({ endpoints: cluster.endpoints });
t.teardown(() => rival.close());

/** Writes the page's example to a file, and returns its path. */
function exampleOf(page: string, file: string): string {
  const { text } = codeBlocks(readPage(`docs/guide/${page}.md`)).find((each) =>
    each.text.includes('deposited'),
  )!;
  const program = text
    .replace('http://127.0.0.1:7501', cluster.httpUrl(1))
    .replace('127.0.0.1:7401', cluster.endpointList)
    .replace("'holdfast'", `'${pathToFileURL(compiledFile('src/client/index.ts'))}'`);
  fs.writeFileSync(path.join(scratch, file), program);
  return path.join(scratch, file);
}

const COMMANDS: Record<string, () => Promise<string[]>> = {
  TypeScript: async () => [process.execPath, exampleOf('client', 'example.mjs')],
  async Python() {
    const found = `PYTHONPATH=${projectFile('src/clients/python')}`;
    return ['env', found, 'python3', '-B', exampleOf('python', 'example.py')];
  },
  async Go() {
    fs.cpSync(projectFile('src/clients/go'), `${scratch}/src/holdfast`, { recursive: true });
    const env = { ...process.env, ...GO_ENVIRONMENT, GO111MODULE: 'off', GOPATH: scratch };
    const words = ['build', '-o', 'example', exampleOf('go', 'main.go')];
    await promisify(execFile)('go', words, { cwd: scratch, env });
    return [path.join(scratch, 'example')];
  },
  async Java() {
    const built = fs.mkdtempSync(path.join(scratch, 'java'));
    await buildAdapter('java', built);
    const classPath = ['-cp', `${built}/src/holdfast/classes`];
    return [`${javaHome()}/bin/java`, ...classPath, exampleOf('java', 'Deposits.java')];
  },
};

for (const [language, commandOf] of Object.entries(COMMANDS)) {
  t.test(`the example in ${language} finishes its deposit, and then frees the lock`, async (t) => {
    const [program = '', ...words] = await commandOf();
    const child = spawn(program, words);
    const ended = once(child, 'close');
    t.teardown(() => child.kill('SIGKILL'));
    let output = '';
    for (const each of [child.stdout, child.stderr]) each.on('data', (text) => (output += text));
    await waitFor('the work', () => output.includes('working'), 120_000);
    child.kill('SIGTERM');
    const [status] = await ended;
    t.equal(output, 'working\ndeposited\n');
    t.ok(status === 0 || (language === 'Java' && status === 143), `the exit code is ${status}`);
    t.equal((await rival.get('accounts/7')).holder, null);
  });
}
