/** Encrypts, rotates, damages and verifies data directories, without a running node. */
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { type FetchResult, fetchSteps } from '../../../../src/net/peers/snapshot-fetch.js';
import { planKeys, unlockDirectory } from '../../../../src/storage/encryption/directory-keys.js';
import { encryptFiles } from '../../../../src/storage/encryption/encrypt-files.js';
import { withNewDataKey, writeKeysFile } from '../../../../src/storage/encryption/keys-file.js';
import { generateKeyFile, type MasterKeys } from '../../../../src/storage/encryption/master-key.js';
import { findPlainFiles } from '../../../../src/storage/encryption/plain-files.js';
import { openLog } from '../../../../src/storage/log/log.js';
import { checkDirectory } from '../../../../src/storage/scrub/directory-check.js';
import { scrubPass } from '../../../../src/storage/scrub/scrub-pass.js';
import { restoreNow } from '../../../../src/storage/snapshots/restore.js';
import {
  incomingPath,
  snapshotPath,
} from '../../../../src/storage/snapshots/snapshot-directory.js';
import { chunkFile } from '../../../../src/storage/snapshots/snapshot-files.js';
import { SnapshotSender } from '../../../../src/storage/snapshots/snapshot-sender.js';
import { runInProcess } from '../../../cluster/harness/cli-in-process.js';
import { json, memberArguments } from '../../../cluster/harness/restored-cluster.js';
import { LogDriver, makeEntries, plain } from '../../../conformance/log-driver.js';
import { matchExactly } from '../../../repo/match-exactly.js';
import { damageEntry, flipAt, makeFixture, SEGMENT_BYTES } from '../scrub/scrub-fixture.js';
import { CLUSTER_ID, lockEntry } from '../snapshots/snapshot-maker.js';
import {
  damageLastRecord,
  filesContaining,
  hashesOf,
  nonceOf,
  segmentsIn,
  storedIn,
} from './disk-contents.js';

const LAST = 400;
const root = t.testdir({});
const keyFile = (name: string): string => path.join(root, `${name}.key`);
const [A, B] = [generateKeyFile(keyFile('a')), generateKeyFile(keyFile('b'))];
const WITH_A: MasterKeys = { current: A, previous: [], problems: [] };
const WITH_B: MasterKeys = { current: B, previous: [], problems: [] };
const flagOf = (name: string): string[] => ['--encryption-key-file', keyFile(name)];

const PLAIN = await makeFixture(t, {
  directory: path.join(root, 'plain'),
  snapshots: [150, 300],
  last: LAST,
});
const DIGEST = checkDirectory(PLAIN).replay?.end.digest;

function copyOf(directory: string): string {
  const copy = fs.mkdtempSync(path.join(root, 'copy-'));
  fs.cpSync(directory, copy, { recursive: true });
  return copy;
}

/** Opens the directory as a starting node does, runs `work` and closes it. */
async function start(
  directory: string,
  masterKeys: MasterKeys | null,
  work?: (driver: LogDriver) => Promise<unknown>,
  nodeId = 1,
) {
  const onFatal = (reason: string): void => void t.fail(reason);
  const opened = await openLog({
    directory,
    nodeId,
    masterKeys,
    segmentBytesMax: SEGMENT_BYTES,
    onFatal,
  });
  const { log, state } = opened;
  await work?.(new LogDriver({ log, state, setEvents: log.setEvents.bind(log) }));
  await log.close();
  return opened;
}

function check(directory: string, masterKeys = WITH_A) {
  return checkDirectory(directory, { keys: unlockDirectory(directory, masterKeys)?.keys });
}

function assertEncrypted(t: Test, directory: string, masterKeys = WITH_A): void {
  const { faults, replay } = check(directory, masterKeys);
  t.strictSame(faults, []);
  t.strictSame([replay?.end.digest, replay?.compared], [DIGEST, [150, 300]]);
  t.strictSame(filesContaining(directory, 'name-'), []);
  t.strictSame(findPlainFiles(directory), []);
}

const ENCRYPTED = copyOf(PLAIN);
await start(ENCRYPTED, WITH_A);

t.test('the first start with a key leaves no plain text, in freed pages neither', async (t) => {
  const directory = copyOf(PLAIN);
  await start(directory, null, async (driver) => {
    await driver.append({
      entries: Array.from({ length: 150 }, (_, at) => lockEntry(LAST + 1 + at)),
    });
    await driver.append({ truncateFrom: LAST + 1 });
  });
  fs.cpSync(snapshotPath(directory, 300), incomingPath(directory, 900), { recursive: true });
  t.notOk(fs.existsSync(path.join(directory, 'KEYS')));
  t.ok(filesContaining(directory, `name-${LAST + 1}`).length > 0, 'a freed page has a cut entry');
  const { state } = await start(directory, WITH_A, async (driver) => {
    await driver.append({ truncateFrom: 350, entries: [lockEntry(350)] });
    await driver.append({
      entries: Array.from({ length: LAST - 350 }, (_, at) => lockEntry(351 + at)),
    });
    t.strictSame(plain(await driver.read(349, 350)), plain([lockEntry(349), lockEntry(350)]));
  });
  t.strictSame(plain(state.tail.slice(-1)), plain([lockEntry(LAST)]));
  assertEncrypted(t, directory);
});

t.test('a segment of large entries is encrypted in several transactions', async (t) => {
  const directory = path.join(root, 'large');
  const entries = makeEntries(1, 24, 1, 400_000);
  const { log, state } = await openLog({
    directory,
    nodeId: 1,
    onFatal: (reason) => t.fail(reason),
  });
  await new LogDriver({ log, state, setEvents: log.setEvents.bind(log) }).append({ entries });
  await log.close();
  await start(directory, WITH_A, async (driver) => {
    t.strictSame(plain(await driver.read(1, 24)), plain(entries));
  });
  t.strictSame(filesContaining(directory, new Uint8Array(32).fill(9)), []);
});

t.test(
  'a snapshot of many chunks is sent under other keys, and its download resumes',
  async (t) => {
    const sender = new SnapshotSender(
      ENCRYPTED,
      300,
      undefined,
      unlockDirectory(ENCRYPTED, WITH_A)?.keys,
    );
    const [dataDirectory, keys] = [path.join(root, 'receiver'), withNewDataKey()];
    fs.mkdirSync(path.join(dataDirectory, 'snapshots'), { recursive: true });
    const goal = { dataDirectory, clusterId: CLUSTER_ID, leastIndex: 300, keys };
    const fetch = async (from: number, to: number) => {
      const steps = fetchSteps(goal);
      steps.next();
      let step = steps.next(await sender.manifest(300));
      for (let position = from; position < to && step.done !== true; position += 1) {
        step = steps.next(await sender.chunk({ index: 300, position }));
      }
      return step.value;
    };
    await fetch(0, 2);
    t.strictSame(filesContaining(dataDirectory, 'name-'), []);
    const { manifest, resumed } = (await fetch(2, Number.POSITIVE_INFINITY)) as FetchResult;
    t.ok(resumed === 2 && manifest.chunks.length > 2);
    const machine = restoreNow(
      incomingPath(dataDirectory, 300),
      manifest,
      new Uint32Array(2),
      keys,
    );
    t.equal(typeof machine === 'string' ? machine : machine.digest(), manifest.digest);
    t.strictSame(filesContaining(dataDirectory, 'name-'), []);
  },
);

t.test('each recovered directory has a data key of its own', async (t) => {
  const to = path.join(root, 'recovered');
  await json(
    'unsafe-recover',
    '--folder',
    copyOf(ENCRYPTED),
    '--to',
    to,
    '--reason',
    'test',
    ...memberArguments(2),
    ...flagOf('a'),
    '--i-know-that-acknowledged-operations-may-be-lost',
  );
  const secrets = [ENCRYPTED, path.join(to, 'node-1'), path.join(to, 'node-2')].flatMap(
    (directory) => {
      return unlockDirectory(directory, WITH_A)!.keys.list.map(({ secret }) => secret.join());
    },
  );
  t.equal(new Set(secrets).size, 3);
});

t.test('an interrupted encryption is verified, reported and completed', async (t) => {
  const directory = copyOf(PLAIN);
  const { keys, change } = planKeys(directory, WITH_A)!;
  writeKeysFile(directory, change!.during!);
  let remaining = findPlainFiles(directory).length;
  for (const crashIn of ['segment 3', 'snapshot 2']) {
    let step = '';
    const beforeWrite = (): void => {
      if (step.includes(crashIn)) throw new Error('crash');
    };
    const onNote = (text: string): void => {
      step = text;
    };
    t.throws(() => encryptFiles(directory, keys, { beforeWrite, onNote }), /crash/);
    const report = await runInProcess(['verify', '--folder', directory, '--json', ...flagOf('a')]);
    const { sound, state, unencrypted_files: files } = JSON.parse(report.out);
    t.strictSame([sound, state.digest], [true, DIGEST]);
    t.ok(files.length > 0 && files.length < remaining, `${files.length} plain files remain`);
    remaining = files.length;
  }
  await start(directory, { ...WITH_B, previous: [A] });
  assertEncrypted(t, directory, WITH_B);
});

t.test('a wrong or missing key is named, and changes nothing', async (t) => {
  const directory = copyOf(ENCRYPTED);
  fs.writeFileSync(path.join(directory, 'LOCK'), 'left by a crash');
  fs.mkdirSync(path.join(directory, 'snapshots', 'draft-1'));
  fs.writeFileSync(path.join(directory, 'snapshots', 'draft-1', 'MANIFEST'), '');
  const before = hashesOf(directory);
  await t.rejects(start(directory, null), { code: 'KEY_MISSING', message: A.fingerprint });
  await t.rejects(start(directory, WITH_B), { code: 'KEY_WRONG', message: B.fingerprint });
  const recover = ['unsafe-recover', '--to', path.join(directory, 'new'), '--reason', 'test'];
  for (const words of [['verify'], ['repair'], recover]) {
    const run = (...flags: string[]) => runInProcess([...words, '--folder', directory, ...flags]);
    matchExactly(t, await run(), { status: 78, err: /KEY_MISSING/ });
    matchExactly(t, await run(...flagOf('b')), { status: 78, err: /KEY_WRONG/ });
    matchExactly(t, await run(...flagOf('absent')), { status: 78, err: /KEY_UNUSABLE/ });
  }
  t.strictSame(hashesOf(directory), before);
});

t.test('a directory that is refused for another reason is not encrypted', async (t) => {
  const directory = copyOf(PLAIN);
  await t.rejects(start(directory, WITH_A, undefined, 2), { code: 'FOLDER_FOREIGN' });
  damageEntry(directory, LAST);
  await t.rejects(start(directory, WITH_A), { code: 'LOG_CORRUPT' });
  t.equal(unlockDirectory(directory, null), null);
});

t.test(
  'after a rotation the old key opens nothing, nor later data with the old KEYS',
  async (t) => {
    const directory = copyOf(ENCRYPTED);
    const oldKeys = unlockDirectory(directory, WITH_A)?.keys;
    fs.writeFileSync(path.join(directory, 'KEYS.new'), 'left by a crash in a rotation');
    const both = { ...WITH_B, previous: [A] };
    const { encryption } = await start(directory, both, (driver) =>
      driver.append({ truncateFrom: LAST, entries: [lockEntry(LAST)] }),
    );
    matchExactly(t, encryption, { fingerprint: B.fingerprint, retired: A.fingerprint });
    t.equal((await start(directory, both)).encryption?.retired, null, 'it happens once');
    assertEncrypted(t, directory, WITH_B);
    t.throws(() => unlockDirectory(directory, WITH_A), { code: 'KEY_WRONG' });
    t.strictSame(filesContaining(directory, A.fingerprint, 'left by a crash'), []);
    matchExactly(t, checkDirectory(directory, { keys: oldKeys }).faults, [
      { index: LAST, found: /data key/ },
    ]);
  },
);

t.test('no nonce repeats across truncations, restarts and copies of a directory', async (t) => {
  const lastStored = (directory: string) =>
    segmentsIn(path.join(directory, 'log')).flatMap(storedIn).at(-1)!;
  const nonces = ['log', 'history'].flatMap((part) =>
    segmentsIn(path.join(ENCRYPTED, part)).flatMap(storedIn).map(nonceOf),
  );
  const [first, second] = [copyOf(ENCRYPTED), copyOf(ENCRYPTED)];
  for (const directory of [first, first, second]) {
    await start(directory, WITH_A, async (driver) => {
      for (let round = 0; round < 3; round += 1) {
        await driver.append({ truncateFrom: LAST, entries: [lockEntry(LAST)] });
        nonces.push(nonceOf(lastStored(directory)));
      }
    });
  }
  t.equal(new Set(nonces).size, LAST + 9);
});

t.test('damage is reported as damage by start-up, scrub and verify', async (t) => {
  const directory = copyOf(ENCRYPTED);
  damageLastRecord(path.join(directory, 'history'));
  flipAt(chunkFile(snapshotPath(path.join(directory, 'history'), 150), 0), 100);
  const found: string[] = [];
  const keys = unlockDirectory(directory, WITH_A)?.keys;
  Array.from(scrubPass(directory, (fault) => found.push(`${fault.kind}: ${fault.found}`), keys));
  t.strictSame(found, [
    'history: chunk-000000 has a wrong authentication tag',
    'history: the record has a wrong authentication tag',
  ]);
  damageLastRecord(path.join(directory, 'log'));
  await t.rejects(start(directory, WITH_A), {
    code: 'LOG_CORRUPT',
    message: `index ${LAST} has a wrong`,
  });
  const verified = await runInProcess(['verify', '--folder', directory, ...flagOf('a')]);
  matchExactly(t, verified, { status: 74, out: /\n3 faults\n$/ });
});

t.test('chunks that changed places are damage', async (t) => {
  const directory = copyOf(ENCRYPTED);
  const snapshot = snapshotPath(directory, 300);
  fs.copyFileSync(chunkFile(snapshot, 1), chunkFile(snapshot, 0));
  matchExactly(t, check(directory).faults[0], {
    kind: 'snapshot',
    found: /wrong authentication tag/,
  });
});

t.test(
  'damage to KEYS is not taken for a wrong key, and a lost one is not made anew',
  async (t) => {
    const directory = copyOf(ENCRYPTED);
    const file = path.join(directory, 'KEYS');
    const codes = new Set<unknown>();
    for (let at = 0; at < fs.statSync(file).size; at += 1) {
      flipAt(file, at);
      try {
        codes.add(unlockDirectory(directory, WITH_A)?.fingerprint);
      } catch (error) {
        codes.add((error as { code: string }).code);
      }
      flipAt(file, at);
    }
    t.strictSame([...codes], ['KEYS_DAMAGED']);
    const keys = unlockDirectory(directory, WITH_A)?.keys;
    fs.rmSync(file);
    const scrubbed: string[] = [];
    Array.from(
      scrubPass(directory, (fault) => scrubbed.push(`${fault.file}: ${fault.found}`), keys),
    );
    t.strictSame(scrubbed, [`${file}: the file is missing`]);
    const before = hashesOf(directory);
    await t.rejects(start(directory, WITH_A), { code: 'KEYS_DAMAGED' });
    await t.rejects(start(directory, null), { code: 'KEYS_DAMAGED' });
    t.strictSame(hashesOf(directory), before);
  },
);

t.test('damaged history is encrypted as damage, and what repair left is listed', async (t) => {
  const directory = copyOf(PLAIN);
  fs.cpSync(path.join(directory, 'log'), path.join(directory, 'damaged-1', 'log'), {
    recursive: true,
  });
  const [oldest] = segmentsIn(path.join(directory, 'history'));
  damageLastRecord(path.join(directory, 'history'));
  flipAt(path.join(oldest!, 'data.mdb'), 24);
  await start(directory, WITH_A);
  t.strictSame([...new Set(check(directory).faults.map(({ kind }) => kind))], ['history']);
  const left = filesContaining(directory, 'name-').map((name) =>
    path.dirname(path.join(directory, name)),
  );
  fs.writeFileSync(path.join(directory, 'log', 'segment-notes.txt'), 'a stray file');
  t.strictSame(findPlainFiles(directory), left);
  fs.rmSync(path.join(directory, 'damaged-1'), { recursive: true });
  t.strictSame(filesContaining(directory, 'name-'), []);
});
