/** The JSON output of the commands has every field that the last release's commands print. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { readPage } from '../../docs/markdown.js';
import { buildOldCommit, LAST_RELEASE_COMMIT, testWithOldBuild } from '../../model/older-build.js';
import { unannouncedRemovals } from '../../public/record.js';
import { compiledFile } from '../../repo/paths.js';
import { Cluster } from '../harness/cluster.js';
import { memberArguments, scratch } from '../harness/restored-cluster.js';
import { waitFor } from '../harness/wait-for.js';

const PATIENT = { ttlMs: 600_000, deadlineMs: 60_000 };
const QUERIES = [
  ...['status', 'get held', 'ls', 'explain held', 'audit', 'member list'],
  ...['admin ls sessions', 'admin ls waits'],
];

/** The dotted paths of all fields in a JSON value. Array positions and node ids are left out. */
function fieldsOf(value: unknown, at: string): string[] {
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, each]) => {
    const field = `${at}.${key.replace(/\d+$/, 'N')}`;
    return [field, ...fieldsOf(each, field)];
  });
}

/** Runs one build's commands against its own node. */
async function printedFields(t: Test, program: string): Promise<string[]> {
  const cluster = await Cluster.start({ test: t, nodes: 1, nodeProgram: () => program });
  const fields: string[] = [];
  const run = async (command: string, ...flags: string[]): Promise<void> => {
    const words = [program, ...command.split(' '), ...flags, '--json'];
    const { stdout } = await promisify(execFile)(process.execPath, words);
    for (const line of stdout.trim().split('\n'))
      fields.push(...fieldsOf(JSON.parse(line), command));
  };
  const endpoints = ['--endpoints', cluster.endpointList];
  const backup = path.join(scratch(t), 'backup');
  {
    await using client = await connect({ endpoints: cluster.endpoints, deadlineMs: 60_000 });
    await client.acquire('held', { ...PATIENT, metadata: 'worker-1' });
    client.acquire('held', { ...PATIENT, waitMs: PATIENT.ttlMs }).catch(() => undefined);
    await waitFor('the waiter', async () => (await client.get('held')).waiters === 1);
    for (const command of QUERIES) await run(command, ...endpoints);
    await run('backup', '--to', backup, ...endpoints);
  }
  await cluster.kill(1);
  await run('verify --folder', cluster.dataDirectory(1));
  await run('verify --backup', backup);
  const places = ['--from', backup, '--to', `${backup}-restored`];
  await run('restore', ...places, '--reason', 'test', ...memberArguments(1));
  return fields;
}

testWithOldBuild(t, 'no field is gone, unless the changelog names it', async (t) => {
  const released = path.join(buildOldCommit('whole', LAST_RELEASE_COMMIT), 'src/cli/main.js');
  const before = await printedFields(t, released);
  const now = await printedFields(t, compiledFile('src/cli/main.ts'));
  t.ok(before.includes('get held.holder.fencing_token'), `${new Set(before).size} fields`);
  t.strictSame(unannouncedRemovals(before, now, readPage('CHANGELOG.md')), []);
});
