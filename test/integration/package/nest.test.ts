/** The packed client in NestJS, which gets SIGTERM during a request, and in Vitest's jsdom. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { reserveBasePort } from '../../cluster/harness/ports.js';
import { Hopeless, waitFor } from '../../cluster/harness/wait-for.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { projectRoot } from '../../repo/paths.js';
import { projectWith, run, scratchDirectory, TAKE_LOCK } from './project.js';

const NEST = ['common', 'core', 'platform-express'].map((name) => `@nestjs/${name}@11.1.9`);
const PACKAGES = [...NEST, 'reflect-metadata@0.2.2', 'rxjs@7.8.2', 'vitest@3.2.4', 'jsdom@26.1.0'];
const PATIENCE_MS = 120_000;
const HOOKS = ['onModuleDestroy', 'beforeApplicationShutdown', 'onApplicationShutdown'];
const PROVIDER = codeBlocks(readPage('docs/guide/client.md')).find(({ text }) =>
  text.includes('class Locks'),
)!.text;

/** Its deposit ignores the signal, and goes on when its standard input ends. */
const APPLICATION = `
  import 'reflect-metadata';
  import { once } from 'node:events';
  import { readFileSync, writeFileSync } from 'node:fs';
  import { Controller, Get, Inject, Module } from '@nestjs/common';
  import { NestFactory } from '@nestjs/core';
  import { connect } from 'holdfast-client';
  const [port, file] = process.argv.slice(2);
  PROVIDER
  const withLock = (client, ...rest) => client.withLock(...rest);
  async function acquire(client, name, options, work) {
    const lease = await client.acquire(name, options);
    return work().finally(() => lease.release());
  }
  class Deposits {
    constructor(locks) { this.locks = locks; }
    deposit() {
      return FORM(this.locks.client, file, { ttlMs: 600000 }, async () => {
        const balance = Number(readFileSync(file, 'utf8'));
        console.log('working');
        await once(process.stdin.resume(), 'end');
        writeFileSync(file, String(balance + 1));
        return 'ok';
      }).catch(({ code }) => code);
    }
  }
  Inject(Locks)(Deposits, undefined, 0);
  Get()(Deposits.prototype, 'deposit', { value: Deposits.prototype.deposit });
  Controller()(Deposits);
  class App {}
  process.once('SIGTERM', () => setTimeout(console.log, 500, 'stopping'));
  Module({ controllers: [Deposits], providers: [Locks] })(App);
  const app = await NestFactory.create(App, { logger: false });
  await app.enableShutdownHooks().listen(port, '127.0.0.1');
  console.log('listening');`;

const scratch = scratchDirectory(t);
const packing = ['npm', 'run', '--silent', 'pack:client', '--', '--json', '--pack-destination'];
const tarball = JSON.parse(await run(projectRoot, [...packing, scratch]))[0].filename;
const project = await projectWith(t, [path.join(scratch, tarball), ...PACKAGES]);
const cluster = await Cluster.start({ test: t, nodes: 1 });
const rival = await connect({ endpoints: cluster.endpoints });
t.teardown(() => rival.close());

const CASES = ['withLock', 'acquire'].flatMap((form) =>
  HOOKS.flatMap((hook) => [true, false].map((drains) => ({ form, hook, drains }))),
);

for (const { form, hook, drains } of CASES) {
  t.test(
    `a close in ${hook} ${drains ? 'with' : 'without'} a drain loses no deposit of ${form}`,
    async (t) => {
      const provider = PROVIDER.replace('onApplicationShutdown', hook)
        .replace('127.0.0.1:7401', cluster.endpointList)
        .replace('20_000', drains ? '600_000' : '0');
      const [file, port] = [`${form}-${hook}-${drains}`, (await reserveBasePort()) + 1];
      const balance = path.join(project, file);
      const source = APPLICATION.replace('PROVIDER', provider).replace('FORM', form);
      writeFileSync(path.join(project, 'app.mjs'), source);
      writeFileSync(balance, '0');
      const app = spawn(process.execPath, ['app.mjs', String(port), file], { cwd: project });
      const ended = once(app, 'exit');
      t.teardown(() => app.kill('SIGKILL'));
      let output = '';
      for (const stream of [app.stdout, app.stderr]) stream.on('data', (text) => (output += text));
      const hasSaid = (text: string) => {
        if (output.includes(text)) return true;
        if (app.stdout.closed && app.stderr.closed) throw new Hopeless(output);
        return false;
      };
      const said = (text: string) => waitFor(text, () => hasSaid(text), PATIENCE_MS);
      await said('listening');
      const first = fetch(`http://127.0.0.1:${port}`).then((answer) => answer.text());
      await said('working');
      const second = rival.withLock(file, { waitMs: PATIENCE_MS }, () =>
        writeFileSync(balance, String(Number(readFileSync(balance, 'utf8')) + 100)),
      );
      app.kill('SIGTERM');
      const isTold = !drains && hook !== 'onApplicationShutdown';
      await said(isTold ? 'has outlasted a close' : 'stopping');
      app.stdin.end();
      t.equal(await first, isTold && form === 'withLock' ? 'LEASE_EXPIRED' : 'ok');
      await Promise.all([second, ended]);
      t.equal(readFileSync(balance, 'utf8'), '101');
    },
  );
}

t.test("a test in Vitest's jsdom environment takes a lock", async (t) => {
  const program = `import { test } from 'vitest';
    import { connect } from 'holdfast-client';
    const endpoints = '${cluster.endpointList}';
    test('a lock', async () => {${TAKE_LOCK}}, ${PATIENCE_MS});`;
  writeFileSync(path.join(project, 'lock.test.mjs'), program);
  const vitest = ['node_modules/.bin/vitest', 'run', '--environment', 'jsdom'];
  t.match(await run(project, vitest, { NO_COLOR: '1' }), /1 passed/);
});
