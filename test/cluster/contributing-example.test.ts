/**
 * The examples of docs/CONTRIBUTING.md compile, and work in the client, HTTP and the CLI.
 */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import t from 'tap';
import { LAST_RELEASE_LEVEL } from '../model/older-build.js';
import { projectFile } from '../repo/paths.js';
import type { Patch } from '../sim/planted/image.js';
import { TypeCheck } from '../sim/planted/type-check.js';
import { Cluster } from './harness/cluster.js';
import { HttpClient } from './harness/http-client.js';
import { buildNodeImage } from './harness/node-image.js';
import { waitFor } from './harness/wait-for.js';

const PAGE = readFileSync(projectFile('docs/CONTRIBUTING.md'), 'utf8');
const LONG_MS = 600_000;
/** The feature level that the examples name. */
const LEVEL = Number(/level: (\d+)/.exec(PAGE)?.[1]);

/** One patch for each hunk of the diff blocks below a heading. */
function patchesOf(heading: string): Patch[] {
  const section = PAGE.split(`\n### ${heading}\n`)[1]!.split('\n#')[0]!;
  return [...section.matchAll(/```diff\n--- src\/(\S+)\n(.*?)\n```/gs)].flatMap(([, file, body]) =>
    body!.split('\n@@\n').map((hunk) => {
      const without = (sign: string) =>
        hunk
          .split('\n')
          .filter((line) => !line.startsWith(sign))
          .map((line) => line.slice(1))
          .join('\n');
      return { file: file!, find: without('+'), replace: without('-') };
    }),
  );
}

const [field, command] = [patchesOf('A field'), patchesOf('A command')];
const option = patchesOf('A stored option');

t.test('every example uses the first feature level that is not released', async (t) => {
  const levels = [...PAGE.matchAll(/level: (\d+)/g)].map(([, level]) => Number(level));
  t.strictSame([...new Set(levels)], [LAST_RELEASE_LEVEL + 1]);
});

t.test('each example touches at most six files, and compiles', async (t) => {
  const check = new TypeCheck();
  const dispatch = { file: 'core/locks/commands/dispatch.ts', find: 'const HANDLERS' };
  const checkDispatch = { ...dispatch, replace: dispatch.find };
  for (const patches of [field, command, option]) {
    t.ok([3, 4, 5, 6].includes(new Set(patches.map(({ file }) => file)).size));
    t.strictSame(check.faultsOf([...patches, checkDispatch]), []);
  }
  const withoutRule = check.faultsOf([command[0]!, checkDispatch]);
  t.match(withoutRule.join(), /'ClearQueue' is missing/, 'a command without a rule does not');
  const checkCosts = { file: 'schema/costs.ts', find: 'const COSTS', replace: 'const COSTS' };
  const withoutCost = check.faultsOf([command[0]!, checkCosts]);
  t.match(withoutCost.join(), /'ClearQueue' is missing/, 'nor one without a cost');
  const withoutVerb = command.map((patch) => {
    return { ...patch, replace: patch.replace.replace(/verb: '\w+',/, '') };
  });
  t.match(check.faultsOf(withoutVerb).join(), /'verb' is missing/, 'nor one without a verb');
});

t.test('the field and the command work', async (t) => {
  const program = buildNodeImage(t, 'contributing', [...field, ...command]);
  let flags = ['--feature-level-max', String(LEVEL - 1)];
  const cluster = await Cluster.start({
    test: t,
    nodes: 1,
    nodeProgram: () => program,
    nodeArguments: () => flags,
  });
  const { connect } = await import(pathToFileURL(path.join(program, '../../client/index.js')).href);
  const client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
  t.teardown(() => client.close({ releaseAll: true }));
  const why = { actor: 'ops', reason: 'test', deadlineMs: 60_000 };
  const options = { ttlMs: LONG_MS, waitMs: LONG_MS, deadlineMs: 60_000 };

  await client.acquire('jobs', options);
  const unsupported = { code: 'UNSUPPORTED_VERSION' };
  await t.rejects(client.acquire('jobs', { ...options, waitersMax: 1 }), unsupported);
  await t.rejects(client.admin.clearQueue('jobs', why), unsupported);
  flags = [];
  await cluster.restart(1);
  await waitFor('the new level', async () => (await cluster.status(1)).featureLevel === LEVEL);

  const http = new HttpClient();
  t.teardown(() => http.close());
  const url = `${cluster.httpUrl(1)}/v1`;
  const cli = ['admin', 'clear-queue', 'jobs', '--reason', 'test', '--timeout', '60s'];
  for (const clear of [
    () => client.admin.clearQueue('jobs', why),
    () => http.post(`${url}/admin/locks/jobs/clear-queue`, { actor: 'ops', reason: 'test' }),
    () =>
      promisify(execFile)(process.execPath, [program, ...cli, '--endpoints', cluster.endpointList]),
  ]) {
    const waiter = client.acquire('jobs', { ...options, waitersMax: 1 });
    await waitFor('the waiter', async () => (await client.get('jobs')).queue.length === 1);
    await t.rejects(client.acquire('jobs', { ...options, waitersMax: 1 }), { code: 'LOCK_BUSY' });
    const busy = await http.post(`${url}/locks/jobs/acquire`, { wait_ms: LONG_MS, waiters_max: 1 });
    t.equal(busy.status, 409);
    await clear();
    await t.rejects(waiter, { code: 'CANCELLED' });
  }
  await t.rejects(client.acquire('jobs', { waitersMax: -1 }), { code: 'BAD_REQUEST' });
});

t.test('the stored option is shown everywhere, and survives a snapshot', async (t) => {
  const program = buildNodeImage(t, 'stored-option', option);
  let flags = ['--feature-level-max', String(LEVEL - 1)];
  const cluster = await Cluster.start({
    test: t,
    nodes: 1,
    nodeProgram: () => program,
    nodeArguments: () => flags,
  });
  const { connect } = await import(pathToFileURL(path.join(program, '../../client/index.js')).href);
  const client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
  const http = new HttpClient();
  t.teardown(() => Promise.all([client.close({ releaseAll: true }), http.close()]));
  const cli = async (...words: string[]) => {
    const where = ['--timeout', '60s', '--endpoints', cluster.endpointList];
    return (await promisify(execFile)(process.execPath, [program, ...words, ...where])).stdout;
  };
  const options = { ttlMs: LONG_MS, waitMs: LONG_MS, deadlineMs: 60_000, session: null };

  const first = await client.acquire('jobs', { ...options, owner: 'before' });
  await t.rejects(client.acquire('jobs', { ...options, jobId: 7 }), {
    code: 'UNSUPPORTED_VERSION',
  });
  await cli('snapshot');
  flags = [];
  await cluster.restart(1);
  await waitFor('the new level', async () => (await cluster.status(1)).featureLevel === LEVEL);
  t.equal((await client.get('jobs')).holder.owner, 'before', 'a snapshot without the option opens');

  const waiter = client.acquire('jobs', { ...options, jobId: 7 });
  await waitFor('the waiter', async () => (await client.get('jobs')).queue.length === 1);
  t.equal((await client.get('jobs')).queue[0].jobId, 7);
  await first.release({ deadlineMs: 60_000 });
  const { token } = await waiter;
  for await (const item of client.watch('jobs', { fromRevision: token })) {
    if (item.type === 'progress') continue;
    t.strictSame([item.type, item.jobId], ['granted', 7]);
    break;
  }
  t.match(await cli('watch', 'jobs', '--from', `${token}`, '--count', '1'), /granted.*\(job 7\)/);
  const url = `${cluster.httpUrl(1)}/v1/locks`;
  t.equal((await http.post(`${url}/other/acquire`, { ttl_ms: LONG_MS, job_id: 9 })).status, 200);

  await cli('snapshot');
  await cluster.restart(1);
  t.equal((await client.get('other', { deadlineMs: 60_000 })).holder.jobId, 9);
  t.equal((await (await fetch(`${url}/jobs`)).json()).holder.job_id, 7);
  t.equal(JSON.parse(await cli('get', 'jobs', '--json')).holder.job_id, 7);
  t.match(await cli('get', 'jobs'), /job 7/);
});
