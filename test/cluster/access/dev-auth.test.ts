/** `holdfast dev --auth`, and later starts on its data. */
import { readFileSync, rmSync, statSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { startDev } from '../harness/dev-run.js';
import { reserveBasePort } from '../harness/ports.js';

const TOKEN_BEFORE_READY = /^holdfast: admin token (\S+)$[\s\S]*^holdfast: cluster ready/m;

async function withDev(
  directory: string,
  port: number,
  flags: readonly string[],
  work: (token: string) => Promise<void>,
): Promise<string> {
  const dev = await startDev(t, directory, port, flags);
  const token = TOKEN_BEFORE_READY.exec(dev.out)?.[1];
  if (token === undefined) throw new Error(`no token: ${dev.out}${dev.err}`);
  await work(token);
  dev.signal('SIGINT');
  await dev.ended;
  return token;
}

t.test('every node requires the token by the time that it is printed', async (t) => {
  const port = await reserveBasePort();
  await withDev(path.join(t.testdir({}), 'data'), port, ['--auth', '--nodes=3'], async (token) => {
    const answers = [1, 2, 3].flatMap((nodeId) =>
      [{}, { authorization: `Bearer ${token}` }].map(async (headers) => {
        const url = `http://127.0.0.1:${port + 100 + nodeId}/v1/cluster/status`;
        return (await fetch(url, { headers })).status;
      }),
    );
    t.strictSame(await Promise.all(answers), [401, 200, 401, 200, 401, 200]);
  });
});

t.test('later starts print a valid token, also if its file was lost', async (t) => {
  const directory = path.join(t.testdir({}), 'data');
  const port = await reserveBasePort();
  const principalsFor = async (authToken: string, hasTls = false): Promise<string[]> => {
    const tls = hasTls && { ca: readFileSync(path.join(directory, 'certs', 'ca.crt')) };
    await using client = await connect({ endpoints: `127.0.0.1:${port + 1}`, authToken, tls });
    return (await client.auth.status()).administrators.map(({ name }) => name);
  };
  const flags = ['--auth', '--tls', '--encrypt', '--nodes=1'];
  const first = await withDev(directory, port, flags, async (token) => {
    t.strictSame(await principalsFor(token, true), ['admin']);
  });
  const file = path.join(directory, 'admin.token');
  t.equal(statSync(file).mode & 0o777, 0o600);
  await withDev(directory, port, flags, async (token) => {
    t.equal(token, first);
    t.strictSame(await principalsFor(token, true), ['admin']);
  });
  rmSync(file);
  const { out } = await runInProcess(['auth', 'recover', '--data', path.join(directory, 'node-1')]);
  await withDev(directory, port, [], async (token) => {
    t.strictSame(await principalsFor(token), ['admin', 'recovery']);
    t.ok(await principalsFor(out.trim()), 'the operator’s own recovery is not disturbed');
  });
});
