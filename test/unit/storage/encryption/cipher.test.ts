/** The format of an encrypted value, its binding to a position, and its nonces. */
import { createDecipheriv, hkdfSync } from 'node:crypto';
import t from 'tap';
import {
  decrypt,
  ENVELOPE_BYTES,
  encrypt,
  Purpose,
  SUBKEY_BYTES_MAX,
} from '../../../../src/storage/encryption/cipher.js';
import { withNewDataKey } from '../../../../src/storage/encryption/keys-file.js';
import { nonceOf } from './disk-contents.js';

const PLAIN = new TextEncoder().encode('jobs/nightly');

t.test('a value is AES-256-GCM as the documentation describes it', async (t) => {
  const keys = withNewDataKey();
  encrypt(keys, PLAIN, Purpose.Chunk, 1);
  const stored = Buffer.from(encrypt(keys, PLAIN, Purpose.Chunk, 2 ** 32 + 5, 7));
  const { id, secret } = keys.list[0]!;
  t.equal(stored.length, PLAIN.length + ENVELOPE_BYTES);
  t.equal(stored.readUInt32BE(0), id);
  t.equal(stored.toString('hex', 4, 12), '00000001c1484601');
  const key = hkdfSync('sha256', secret, stored.subarray(12, 28), 'holdfast subkey', 32);
  const nonce = Buffer.concat([Buffer.alloc(8), stored.subarray(4, 8)]);
  const decipher = createDecipheriv('aes-256-gcm', Buffer.from(key), nonce);
  decipher.setAAD(Buffer.from('02000000010000000500000007', 'hex'));
  decipher.setAuthTag(stored.subarray(-16));
  t.equal(`${decipher.update(stored.subarray(28, -16))}${decipher.final()}`, 'jobs/nightly');
});

t.test('a value opens only unchanged, at its position and with its key', async (t) => {
  const keys = withNewDataKey();
  const stored = new Uint8Array(encrypt(keys, PLAIN, Purpose.Chunk, 9, 1));
  const open = (bytes: Uint8Array) => decrypt(keys, bytes, Purpose.Chunk, 9, 1);
  t.strictSame(open(stored), PLAIN);
  const changed = [...stored.keys()].flatMap((at) => [
    stored.with(at, stored[at]! ^ 1),
    stored.subarray(0, at),
  ]);
  t.strictSame(
    changed.filter((bytes) => typeof open(bytes) !== 'string'),
    [],
  );
  t.match(decrypt(keys, stored, Purpose.Chunk, 8, 1), /wrong authentication tag/);
  t.match(decrypt(keys, stored, Purpose.Chunk, 9, 0), /wrong authentication tag/);
  t.match(decrypt(keys, stored, Purpose.Record, 9, 1), /wrong authentication tag/);
  t.match(decrypt(withNewDataKey(), stored, Purpose.Chunk, 9, 1), /names a data key/);
  t.strictSame(decrypt(withNewDataKey(keys), stored, Purpose.Chunk, 9, 1), PLAIN, 'an older key');
});

t.test('plain text is accepted only until a directory is wholly encrypted', async (t) => {
  const keys = withNewDataKey();
  const imitation = encrypt(withNewDataKey(), PLAIN, Purpose.Chunk, 1);
  t.match(decrypt(keys, new Uint8Array(100), Purpose.Record, 1), /no encryption header/);
  t.equal(decrypt({ ...keys, acceptsPlain: true }, PLAIN, Purpose.Record, 1), PLAIN);
  t.equal(decrypt({ ...keys, acceptsPlain: true }, imitation, Purpose.Chunk, 1), imitation);
});

t.test('copies of the keys, as workers get them, share no nonce', async (t) => {
  const keys = withNewDataKey();
  const write = (each: typeof keys) =>
    Array.from({ length: 100 }, () => nonceOf(encrypt(each, PLAIN, Purpose.Record, 1)));
  const nonces = [...write(keys), ...write(structuredClone(keys)), ...write(keys)];
  t.equal(new Set(nonces).size, 300);
});

t.test('a writer changes its subkey before its counter can wrap', async (t) => {
  t.ok(SUBKEY_BYTES_MAX / ENVELOPE_BYTES < 2 ** 32);
  const keys = withNewDataKey();
  const block = new Uint8Array(4 << 20);
  const salts = new Set<string>();
  for (let bytes = 0; bytes <= SUBKEY_BYTES_MAX; bytes += block.length) {
    salts.add(nonceOf(encrypt(keys, block, Purpose.Chunk, 1)).slice(24));
  }
  t.equal(salts.size, 2);
});
