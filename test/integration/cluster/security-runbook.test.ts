/**
 * Follows docs/operations/security.md on a loaded cluster that the last release began: TLS,
 * authentication and encryption, then new certificates and a new master key. No lease may be lost.
 */
import { execFile } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import tls from 'node:tls';
import { promisify } from 'node:util';
import t from 'tap';
import { type Client, connect, type Lease } from '../../../src/client/index.js';
import { Commands, FEATURE_LEVEL_MAX } from '../../../src/schema/commands.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { parseEndpoint } from '../../../src/wire/client/transport.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { Load } from '../../cluster/harness/load.js';
import { scratch } from '../../cluster/harness/restored-cluster.js';
import { shellLines } from '../../cluster/harness/runbook.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { Wire } from '../../cluster/security/wire.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { buildOldCommit, LAST_RELEASE_COMMIT, testWithOldBuild } from '../../model/older-build.js';
import { compiledFile } from '../../repo/paths.js';
import { filesContaining } from '../../unit/storage/encryption/disk-contents.js';

const HOLDFAST = compiledFile('src/cli/main.ts');
const TTL_MS = 600_000;
const DEADLINE_MS = 60_000;
const LEASES = 50;
const blocks = codeBlocks(readPage('docs/operations/security.md')).map(({ text }) => text);
const [CREATE = '', FLAGS = '', PRINCIPALS = '', REQUIRE = ''] = blocks;
const RENEW = [1, 2, 3].map((id) => `holdfast certs node ${id} --dir certs --force`);
const ROTATE = [...RENEW, ...shellLines('Rotate the master key'), ''].join('\n');

class Site {
  /** By node: the flags that it is started with. A node without any runs the last release. */
  readonly flags = new Map<number, string[]>();
  cluster!: Cluster;
  private exports = '';

  constructor(readonly directory: string) {}

  read(file: string): string {
    return fs.readFileSync(path.join(this.directory, file), 'utf8');
  }

  /** Runs a block of the page in a shell that has the variables of the blocks before. */
  async run(block: string): Promise<void> {
    const command = `holdfast() { "${process.execPath}" "${HOLDFAST}" "$@"; }`;
    const onLoopback = block.replaceAll(/10\.0\.0\.\d/g, '127.0.0.1');
    const script = ['set -e', command, this.exports, onLoopback];
    const env = { ...process.env, HOLDFAST_ENDPOINTS: this.cluster.endpointList };
    await promisify(execFile)('sh', ['-c', script.join('\n')], { cwd: this.directory, env });
    this.exports += `${block.match(/^export .*$/gm)?.join('\n') ?? ''}\n`;
  }

  /** Restarts one node at a time with these flags, whose files are in the directory. */
  async roll(text: string): Promise<void> {
    const { cluster } = this;
    for (const nodeId of cluster.nodeIds) {
      const words = text.replaceAll('node-1', `node-${nodeId}`).split(/\s+/).filter(Boolean);
      const located = (word: string) =>
        word.startsWith('--') ? word : path.join(this.directory, word);
      this.flags.set(nodeId, words.map(located));
      await cluster.terminate(nodeId);
      await cluster.restart(nodeId);
      const { commitIndex } = await cluster.status(await cluster.leader());
      await waitFor(
        'the node',
        async () => (await cluster.status(nodeId)).appliedIndex >= commitIndex,
      );
    }
  }

  async servedCertificate(nodeId: number): Promise<string> {
    const address = parseEndpoint(this.cluster.endpoint(nodeId))!;
    const socket = tls.connect({ ...address, ca: this.read('certs/ca.crt') });
    await once(socket, 'secureConnect');
    const { fingerprint256 } = socket.getPeerCertificate();
    socket.destroy();
    return fingerprint256;
  }
}

/** Leases without a session, as a program that stores their ids would hold them. */
async function acquireByIds(cluster: Cluster): Promise<{ id: string; token: number }[]> {
  const wire = Wire.tcp(cluster.endpoint(await cluster.leader()));
  await wire.hello(null);
  const acquires = Array.from({ length: LEASES }, (_, at) => {
    const fields = { name: `payroll/${at}`, ttlMs: TTL_MS };
    return wire.call(operationOf(Commands.Acquire, fields, { request: `old-${at}` }));
  });
  const replies = await Promise.all(acquires);
  wire.close();
  return replies.map(({ fields: [id, token] }) => {
    return { id: Buffer.from(id as Uint8Array).toString('hex'), token: Number(token) };
  });
}

function acquireInSession(client: Client): Promise<Lease[]> {
  const names = Array.from({ length: LEASES }, (_, at) => `jobs/payroll/${at}`);
  return Promise.all(names.map((name) => client.acquire(name, { ttlMs: TTL_MS })));
}

testWithOldBuild(t, 'a running cluster is secured and its keys are rotated', async (t) => {
  const old = path.join(buildOldCommit('whole', LAST_RELEASE_COMMIT), 'src/cli/main.js');
  const site = new Site(scratch(t));
  const cluster = await Cluster.start({
    test: t,
    nodes: 3,
    settings: { sessionTtlMsDefault: TTL_MS },
    nodeProgram: (nodeId) => (site.flags.has(nodeId) ? HOLDFAST : old),
    nodeArguments: (nodeId) => site.flags.get(nodeId) ?? [],
  });
  site.cluster = cluster;
  const { endpoints } = cluster;
  const oldLeases = await acquireByIds(cluster);
  const plain = await connect({ endpoints, deadlineMs: DEADLINE_MS });
  const plainLoad = new Load(plain, DEADLINE_MS, undefined, 'jobs/plain');

  await site.roll('');
  await waitFor(
    'the level',
    async () => (await cluster.status(1)).featureLevel === FEATURE_LEVEL_MAX,
  );
  await site.run(CREATE);
  await site.roll(FLAGS);
  await site.run(PRINCIPALS);
  const ca = site.read('certs/ca.crt');
  await using client = await connect({
    endpoints,
    tls: { ca },
    authToken: site.read('worker.token'),
  });
  const leases = await acquireInSession(client);
  const load = new Load(client, DEADLINE_MS, undefined, 'jobs/load');
  await plainLoad.end();
  await plain.close();
  cluster.credentials = { tls: { ca }, authToken: () => site.read('root.token').trim() };
  await site.run(REQUIRE);
  await t.rejects(connect({ endpoints }), { code: 'UNAUTHENTICATED' });
  await t.rejects(client.get('payroll/0'), { code: 'FORBIDDEN' });

  await site.run(ROTATE);
  for (const nodeId of cluster.nodeIds) {
    const { fingerprint256 } = new X509Certificate(site.read(`certs/node-${nodeId}.crt`));
    await waitFor(
      'the reload',
      async () => (await site.servedCertificate(nodeId)) === fingerprint256,
    );
  }
  await site.roll(`${FLAGS} --previous-encryption-key-file previous.key`);
  await site.roll(FLAGS);
  await load.end();

  t.ok(plainLoad.grants > 0 && load.grants > 0, 'both loads ran, and no call failed');
  await Promise.all(leases.map((lease) => lease.renew({ deadlineMs: DEADLINE_MS })));
  await using root = await connect({ endpoints, ...cluster.credentials });
  const held: number[] = [];
  for await (const { holder } of root.list()) held.push(holder?.token ?? 0);
  const tokens = [...oldLeases, ...leases].map(({ token }) => token);
  t.strictSame(held.sort(), tokens.sort(), 'every lease has the token that it was granted');
  const secure = Wire.tcp(cluster.endpoint(await cluster.leader()), ca);
  await secure.hello(site.read('worker.token').trim());
  const lease = Buffer.from(oldLeases[0]!.id, 'hex');
  t.equal((await secure.call(operationOf(Commands.Renew, { lease }))).code, 0, 'an old id works');
  secure.close();
  await cluster.settled();
  for (const nodeId of cluster.nodeIds) {
    t.strictSame(filesContaining(cluster.dataDirectory(nodeId), 'payroll'), []);
  }
});
