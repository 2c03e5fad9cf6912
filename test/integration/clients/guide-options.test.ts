/** The examples of the guides that need TLS and a token, or a recent Go, run as printed. */
import fs from 'node:fs';
import t from 'tap';
import { Teardown } from '../../clients/teardown.js';
import { createTenant } from '../../clients/tenant.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { Sharded } from '../../cluster/shards/sharded.js';
import { projectFile } from '../../repo/paths.js';
import { toolPath } from '../cluster/programs.js';
import { run } from '../package/project.js';
import { GO_ENVIRONMENT } from './go-environment.js';
import { examples, goProgram } from './guide-examples.js';

const teardown = new Teardown();
t.teardown(() => teardown[Symbol.asyncDispose]());
const scratch = teardown.directory();
fs.cpSync(projectFile('src/clients/go'), `${scratch}/src/holdfast`, { recursive: true });
const plain = await Cluster.start({ test: t, nodes: 1 });
const secured = await Sharded.start({ test: t, tls: 'required', auth: true }, 1);
const { withToken } = await createTenant(secured, await secured.connect(), 'reports/');
const environment = {
  ...GO_ENVIRONMENT,
  GO111MODULE: 'off',
  GOPATH: scratch,
  PYTHONPATH: projectFile('src/clients/python'),
  CLUSTER_CA_PEM: fs.readFileSync(withToken.ca_file, 'utf8'),
  APP_TOKEN: fs.readFileSync(withToken.token_file, 'utf8'),
};

function start(language: string, word: string, more = {}): Promise<string> {
  const example = examples(language).find((text) => text.includes(word)) ?? '';
  const text = (language === 'go' ? goProgram(example) : example)
    .replace(/http:\/\/127\.0\.0\.1:750\d/g, plain.httpUrl(1))
    .replace('https://127.0.0.1:7501', secured.main.httpUrl(1));
  fs.writeFileSync(`${scratch}/main.go`, text);
  const words = language === 'go' ? [toolPath('go'), 'run', 'main.go'] : ['python3', '-Bc', text];
  return run(scratch, words, { ...environment, ...more });
}

for (const language of ['python', 'go']) {
  t.test(`${language} takes a lock with its own TLS settings and token function`, async (t) => {
    t.match(await start(language, 'APP_TOKEN'), /^locked over TLS under token \d+$/m);
    await t.rejects(start(language, 'APP_TOKEN', { APP_TOKEN: 'x' }), /the token was refused/);
  });
}

t.test('Go takes a logger of slog, and counts its activities', async (t) => {
  t.match(await start('go', 'slog.'), /^leases acquired: 1$/m);
});
