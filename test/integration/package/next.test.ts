/** The packed client in a production build of Next.js, which bundles it more than once. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { Cluster } from '../../cluster/harness/cluster.js';
import { reserveBasePort } from '../../cluster/harness/ports.js';
import { Hopeless, waitFor } from '../../cluster/harness/wait-for.js';
import { projectRoot } from '../../repo/paths.js';
import { projectWith, run, scratchDirectory } from './project.js';

const PACKAGES = ['next@16.5.3', 'react@19.3.1', 'react-dom@19.3.1'];
const ENVIRONMENT = { NEXT_TELEMETRY_DISABLED: '1' };

const APPLICATION = {
  'lib/locks.js': `
    import { connect, HoldfastError, isHoldfastError, Lease } from 'holdfast-client';
    import { fenceOf } from 'holdfast-client/guards';

    export async function contend(name) {
      globalThis.locks ??= connect({ endpoints: [process.env.LOCKS] });
      globalThis.copies ??= new Set();
      globalThis.copies.add(HoldfastError);
      const client = await globalThis.locks;
      const lease = await client.acquire(name, { ttlMs: 600000 });
      const error = await client.acquire(name, { waitMs: 1 }).catch((each) => each);
      await lease.release();
      const known = [
        isHoldfastError(error, 'WAIT_TIMEOUT'),
        error instanceof HoldfastError,
        lease instanceof Lease,
        fenceOf(lease).token === lease.token,
      ];
      return 'copies ' + globalThis.copies.size + ', known ' + known.join(' ');
    }`,
  'app/layout.js': `
    export default function Layout({ children }) {
      return <html lang="en"><body>{children}</body></html>;
    }`,
  'app/page.js': `
    import { contend } from '../lib/locks.js';
    export const dynamic = 'force-dynamic';
    export default async function Page() {
      return <main>{await contend('page')}</main>;
    }`,
  'app/job/route.js': `
    import { contend } from '../../lib/locks.js';
    export async function POST() {
      return new Response(await contend('route'));
    }`,
};

const scratch = scratchDirectory(t);
const packing = ['npm', 'run', '--silent', 'pack:client', '--', '--json', '--pack-destination'];
const tarball = JSON.parse(await run(projectRoot, [...packing, scratch]))[0].filename;
const project = await projectWith(t, [path.join(scratch, tarball), ...PACKAGES]);
for (const [name, text] of Object.entries(APPLICATION)) {
  mkdirSync(path.dirname(path.join(project, name)), { recursive: true });
  writeFileSync(path.join(project, name), text);
}
const next = path.join(project, 'node_modules/next/dist/bin/next');
await run(project, [process.execPath, next, 'build'], ENVIRONMENT);

t.test('a page recognizes the errors and leases of the client that a route made', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 1 });
  const port = (await reserveBasePort()) + 1;
  const server = spawn(process.execPath, [next, 'start', '-H', '127.0.0.1', '-p', `${port}`], {
    cwd: project,
    env: { ...process.env, ...ENVIRONMENT, LOCKS: cluster.endpoints[0] },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const exited = once(server, 'exit');
  t.teardown(async () => {
    server.kill('SIGKILL');
    await exited;
  });
  const url = `http://127.0.0.1:${port}`;
  await waitFor('Next.js', () => {
    if (server.exitCode !== null) throw new Hopeless(`next start ended with ${server.exitCode}`);
    return fetch(`${url}/job`, { method: 'OPTIONS' });
  });
  const route = await fetch(`${url}/job`, { method: 'POST' });
  t.equal(await route.text(), 'copies 1, known true true true true');
  const page = await (await fetch(url)).text();
  t.equal(/<main>(.*)<\/main>/.exec(page)?.[1], 'copies 2, known true true true true');
});
