/** Master keys from files and commands, and `holdfast key`. */
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { readMasterKey, readMasterKeys } from '../../../../src/storage/encryption/key-source.js';
import { parseMasterKey } from '../../../../src/storage/encryption/master-key.js';
import { runInProcess } from '../../../cluster/harness/cli-in-process.js';
import { inUtf16 } from '../../../repo/in-utf16.js';
import { matchExactly } from '../../../repo/match-exactly.js';

const HEX = 'fb9e1c57a0d3f4be62810c7dd94a35e8b7ff2096c1437e5a08ab6d3219f0c4e5';
const SECRET = Buffer.from(HEX, 'hex');

const command = (value: string) => ({ kind: 'command', value, origin: '--flag' }) as const;
const file = (value: string) => ({ kind: 'file', value, origin: '--flag' }) as const;

t.test('a key is accepted however it was saved', async (t) => {
  const spellings = [
    HEX,
    `0x${HEX.toUpperCase()}\n`,
    `\ufeff${HEX}\r\n`,
    `${HEX.slice(0, 60)}\n${HEX.slice(60)}\n`,
    ` ${SECRET.toString('base64')}\r\n\r\n`,
    SECRET.toString('base64url'),
    SECRET,
  ];
  for (const saved of spellings) {
    const key = parseMasterKey(Buffer.from(saved));
    t.equal(typeof key === 'string' ? key : Buffer.from(key.secret).toString('hex'), HEX);
  }
});

t.test('a raw key may begin like UTF-16, but text in UTF-16 is no raw key', async (t) => {
  const raw = Buffer.concat([Buffer.from('fffe4100', 'hex'), SECRET.subarray(4)]);
  t.strictSame(Object(parseMasterKey(raw)).secret, new Uint8Array(raw));
  // The short texts fill 32 bytes, with and without the mark.
  for (const saved of [HEX, 'Zq8!kD3#pW6x-Tb', 'Zq8!kD3#pW6x-Tb1'].flatMap(inUtf16)) {
    t.match(parseMasterKey(saved), /^is UTF-16/);
  }
});

t.test('serve --check finds a current or previous key in UTF-16', async (t) => {
  const directory = t.testdir({ good: HEX, wide: Buffer.from(`\ufeff${HEX}`, 'utf16le') });
  const check = (current: string, previous: string) =>
    runInProcess([
      ...['serve', '--check', '--unsafe-storage', `--data=${directory}/data`],
      `--encryption-key-file=${directory}/${current}`,
      `--previous-encryption-key-file=${directory}/${previous}`,
    ]);
  matchExactly(t, await check('wide', 'good'), { status: 78, err: /wide is UTF-16/ });
  matchExactly(t, await check('good', 'wide'), { status: 78, err: /wide is UTF-16/ });
  t.equal((await check('good', 'destroyed')).status, 0);
});

t.test('a malformed or weak key is refused with the reason', async (t) => {
  const counting = Buffer.from([...Array(32).keys()]);
  const cases: [string | Buffer, RegExp][] = [
    ['\n', /is empty/],
    [HEX.slice(1), /63 hexadecimal digits/],
    [HEX.slice(32), /32 hexadecimal digits/],
    [`${HEX}\n${HEX}\n`, /128 hexadecimal digits/],
    [Buffer.concat([SECRET, SECRET]).toString('base64'), /64 bytes in base64/],
    [`{"key": "${HEX}"}`, /neither/],
    ['0'.repeat(64), /weak/],
    ['0123456789abcdef'.repeat(4), /weak/],
    [counting.toString('hex'), /weak/],
    ['The quick brown fox jumps, lazy!', /weak: it is text/],
    [Buffer.from('The quick brown fox jumps, lazy!').toString('base64'), /weak: it is text/],
  ];
  for (const [saved, reason] of cases) t.match(parseMasterKey(Buffer.from(saved)), reason);
  const random = Array.from({ length: 2_000 }, () => randomBytes(32).toString('hex'));
  t.strictSame(
    random.filter((hex) => typeof parseMasterKey(Buffer.from(hex)) === 'string'),
    [],
  );
});

t.test('a command gives the key, and no failure quotes it or its output', async (t) => {
  t.strictSame((await readMasterKey(command(`echo ${HEX}`))).secret, new Uint8Array(SECRET));
  const cases = [
    [command(`echo ${HEX}; echo ${HEX} >&2; exit 3`), /--flag: the command ended with exit code 3/],
    [command(`echo ${HEX}0`), /the output of the command has 65 hexadecimal digits/],
    [command(`exec yes ${HEX}`), /is too long/],
    [file(HEX), /looks like a key and not like a path/],
    [file(t.testdir({})), /cannot be read \(EISDIR\)/],
  ] as const;
  for (const [source, reason] of cases) {
    const error = await readMasterKey(source).catch((thrown: Error) => thrown);
    matchExactly(t, error, { code: 'KEY_UNUSABLE', message: reason });
    t.notMatch(String(error), HEX.slice(0, 8));
  }
  await t.rejects(readMasterKey(command('exec sleep 600'), 10), /did not finish within 10 ms/);
});

t.test('a previous key that was destroyed is no error', async (t) => {
  const previous = [file(path.join(t.testdir({}), 'gone'))];
  const keys = await readMasterKeys({ current: command(`echo ${HEX}`), previous });
  matchExactly(t, keys?.problems, [/gone cannot be read \(ENOENT\)/]);
});

t.test('key generate writes a private file, and never over another', async (t) => {
  const made = path.join(t.testdir({}), 'master.key');
  const first = await runInProcess(['key', 'generate', made, '--json']);
  const saved = fs.readFileSync(made, 'utf8');
  t.equal(fs.statSync(made).mode & 0o777, 0o600);
  t.notMatch(first.out, saved.trim());
  matchExactly(t, await runInProcess(['key', 'generate', made]), { status: 78, err: /KEY_EXISTS/ });
  t.equal(fs.readFileSync(made, 'utf8'), saved);
  const print = (...flags: string[]) => runInProcess(['key', 'fingerprint', ...flags]);
  const flag = ['--encryption-key-file', made];
  t.equal((await print(...flag)).out.trim(), JSON.parse(first.out).key_fingerprint);
  matchExactly(t, await print(...flag, '--encryption-key-command', 'true'), {
    status: 64,
    err: /conflicts/,
  });
  matchExactly(t, await print('--encryption-key-file', ''), { status: 64, err: /is empty/ });
});
