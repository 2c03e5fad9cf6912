/** What a node demands of its listeners and its storage before it changes anything. */
import fs from 'node:fs';
import Module from 'node:module';
import path from 'node:path';
import t from 'tap';
import { configure } from '../../../src/cli/serve/configuration.js';
import { flagsFor } from '../../../src/cli/serve/configured-nodes.js';
import { issueInto, tlsArguments } from '../../../src/ops/certificates/certificate-directory.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { writeRestoredRecord } from '../../../src/server/security/security-record.js';
import { StateStore } from '../../../src/storage/log/state-store.js';
import { hideOlderFiles } from '../../../src/storage/private-files.js';
import { demandFitStorage } from '../../../src/storage/unfit-storage.js';
import { encodeBootstrap } from '../../../src/wire/disk/bootstrap-record.js';
import { runInProcess } from '../../cluster/harness/cli-in-process.js';
import { matchExactly } from '../../repo/match-exactly.js';

const root = t.testdir();
const subjects = [{ nodeId: 1, hosts: ['localhost'] }];
await issueInto({ directory: root, subjects, isNewAuthority: true });
const TLS = tlsArguments(root, 1);
const EXPOSED = '--client=0.0.0.0:7401';
const TERM = 7;

/** `--check` opens no port. */
function check(data: string, ...flags: string[]) {
  return runInProcess(['serve', '--check', '--unsafe-storage', `--data=${data}`, ...flags]);
}

/** The directory of a member, with these fields in its security.json. */
function memberWith(security: object | null, startsClosed = false): string {
  const data = fs.mkdtempSync(path.join(root, 'data-'));
  const identity = { nodeId: 1, diskId: new Uint8Array(16).fill(1) };
  const bootstrapRecord = encodeBootstrap({
    clusterId: new Uint8Array(16).fill(2),
    members: [{ ...identity, peer: 'a:1', client: 'a:2', zone: null, isLearner: false }],
    membersIndex: 0,
    settings: defaultSettings(),
    featureLevel: 1,
    ...(startsClosed && { startsClosed }),
  });
  StateStore.write(data, {
    ...identity,
    term: TERM,
    votedFor: 1,
    bootstrapRecord,
    isEncrypted: false,
  });
  const stored = { tls_required: false, auth_enabled: false, index: 5, ...security };
  if (security !== null) fs.writeFileSync(`${data}/security.json`, JSON.stringify(stored));
  return data;
}

t.test('each listener beyond loopback needs certificates', async (t) => {
  const data = `${root}/new`;
  const named = ['--peers=1=db-1', '--node-id=1'];
  for (const flags of [[EXPOSED], ['--http=[::]:7501'], ['--peer=10.0.0.1:7601'], named]) {
    const err = /has no certificates.*HOLDFAST_INSECURE=true/;
    matchExactly(t, await check(data, ...flags), { status: 78, err });
    t.equal((await check(data, ...flags, '--insecure')).status, 0);
    const out = /^auth-required +default +true\ntls-required +default +true$/m;
    matchExactly(t, await check(data, ...flags, ...TLS), { status: 0, out });
  }
  matchExactly(t, await check(data), { status: 0, out: /^auth-required +default +false$/m });
});

t.test('the variables do what the flags do', async (t) => {
  const file = `${root}/holdfast.yaml`;
  fs.writeFileSync(file, 'data: d\nclient: 0.0.0.0:7401');
  const variables = { HOLDFAST_INSECURE: 'true', HOLDFAST_UNSAFE_STORAGE: 'true' };
  const { options } = await configure(flagsFor(file), variables);
  matchExactly(t, options, {
    isAuthRequired: false,
    isTlsForced: false,
    allowsUnsafeStorage: true,
  });
});

t.test('a directory that has served unprotected is not closed unasked', async (t) => {
  for (const [lacking, data] of [
    ['TLS and authentication', memberWith(null)],
    ['authentication', memberWith({ tls_required: true })],
    ['authentication', memberWith({ tls_required: true }, true)],
    ['TLS', memberWith({ auth_enabled: true })],
    ['TLS and authentication', memberWith({ index: -1, restored_term: TERM - 1 })],
  ] as const) {
    const err = new RegExp(`served without requiring ${lacking}\\. .*HOLDFAST_INSECURE=true`);
    matchExactly(t, await check(data, EXPOSED, ...TLS), { status: 78, err });
    t.equal((await check(data, EXPOSED, ...TLS, '--insecure')).status, 0);
    t.equal((await check(data, EXPOSED, ...TLS, '--tls-required', '--auth-required')).status, 0);
    t.equal((await check(data, ...TLS)).status, 0, 'on loopback');
  }
});

t.test('a directory that has never been open starts', async (t) => {
  const restored = memberWith(null);
  writeRestoredRecord(restored, TERM);
  for (const data of [
    restored,
    memberWith({ tls_required: true, auth_enabled: true }),
    memberWith({ auth_required: true }),
    memberWith(null, true),
  ]) {
    matchExactly(t, await check(data, EXPOSED, ...TLS), { status: 0 });
  }
});

const skip = process.platform !== 'linux' && 'the types of file systems are those of Linux';
t.test('storage in memory or on the network is refused', { skip }, async (t) => {
  const data = t.testdir({ log: {} });
  let types: Record<string, bigint> = {};
  t.capture(fs, 'statfsSync', (at: unknown) => ({ type: types[String(at)] ?? 0xef53n }) as never);
  t.doesNotThrow(() => demandFitStorage(data));
  for (const [name, type] of [
    ['tmpfs', 0x0102_1994n],
    ['ramfs', 0x8584_58f6n],
    ['NFS', 0x6969n],
    ['SMB', 0xff53_4d42n],
    ['SMB', BigInt.asIntN(32, 0xfe53_4d42n)],
  ] as const) {
    types = { [data]: type };
    const err = new RegExp(`not/yet is on ${name}, .*HOLDFAST_UNSAFE_STORAGE=true`);
    const found = await runInProcess(['serve', '--check', `--data=${data}/not/yet`]);
    matchExactly(t, found, { status: 78, err });
    t.equal((await check(data)).status, 0, 'with the flag');
    types = { [`${data}/log`]: type };
    t.throws(() => demandFitStorage(data), new RegExp(`/log is on ${name}`));
  }
});

t.test('a platform without kernel locks is refused', async (t) => {
  t.capture(fs, 'statfsSync', () => ({ type: 0xef53n }) as never);
  t.capture(Module.prototype, 'require', () => {
    throw new Error('no build');
  });
  t.throws(() => demandFitStorage(root), /no kernel lock .*no build.*HOLDFAST_UNSAFE_STORAGE=true/);
});

t.test('other users lose their access to older files, and the group keeps it', async (t) => {
  const data = t.testdir({ log: {}, snapshots: {}, history: {}, damaged: {}, foreign: {} });
  const names = fs.readdirSync(data).sort();
  for (const name of names) fs.chmodSync(`${data}/${name}`, 0o755);
  t.equal(hideOlderFiles(data), '');
  const modes = names.map((name) => fs.statSync(`${data}/${name}`).mode & 0o777);
  t.strictSame(modes, [0o750, 0o755, 0o750, 0o750, 0o750]);
});
