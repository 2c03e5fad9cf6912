/** PEM text as it arrives from other tools, and the check of a node's address. */
import { X509Certificate } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import tls from 'node:tls';
import t from 'tap';
import { checkHostName } from '../../../src/net/dial.js';
import { checkNodeCertificate, readTlsFiles } from '../../../src/net/tls/node-certificate.js';
import { normalizePem } from '../../../src/net/tls/pem-text.js';
import { TestCa, writePem } from '../../cluster/harness/tls.js';
import { inUtf16 } from '../../repo/in-utf16.js';

const [other, ca] = [await TestCa.create(), await TestCa.create()];
const good = { ...(await ca.node(1, undefined, ['::1'])), ca: other.pair.cert + ca.pair.cert };

const VARIANTS: Record<string, (text: string) => string> = {
  'no line end between blocks': (text) => text.replaceAll('-\n-', '--').trim(),
  'a literal \\n': (text) => JSON.stringify(text),
  'a literal \\r\\n': (text) => text.replaceAll('\n', '\\r\\n'),
  indentation: (text) => text.replace(/^/gm, '    '),
  'one line': (text) => text.replaceAll('\n', ' '),
  'a byte order mark and CRLF': (text) => `\ufeff${text.replaceAll('\n', '\r\n')}`,
  'a zero byte at the end': (text) => `${text}\0`,
  'text between blocks': (text) => text.replaceAll('-----BEGIN', 'subject=CN = a\n$&'),
};

for (const [name, change] of Object.entries(VARIANTS)) {
  t.test(`a node loads PEM with ${name}`, async (t) => {
    const given = { cert: change(good.cert), key: change(good.key), ca: change(good.ca) };
    const files = await readTlsFiles(writePem(t.testdir(), given));
    t.strictSame((await checkNodeCertificate(files, 1)).pem, { ...good, clientCas: [] });
  });
}

t.test('a file that is not all UTF-8 is refused, so no certificate is skipped', async (t) => {
  const paths = writePem(t.testdir(), good);
  const read = (...parts: Buffer[]) => {
    writeFileSync(paths.ca, Buffer.concat(parts));
    return readTlsFiles(paths);
  };
  const first = Buffer.from(other.pair.cert);
  for (const saved of inUtf16(ca.pair.cert)) {
    await t.rejects(read(saved), /--tls-ca \S+ must be PEM, but is UTF-16/);
    await t.rejects(read(first, saved), /is UTF-16/);
  }
  await t.rejects(
    read(first, new X509Certificate(ca.pair.cert).raw),
    /must be PEM, but is not UTF-8/,
  );
  await t.rejects(read(Buffer.from('# B\xfcro\n', 'latin1'), first), /not UTF-8 in line 1/);
});

t.test('a list or a client CA that has become zero bytes is not skipped', async (t) => {
  const paths = writePem(t.testdir(), good);
  const damaged = [`${paths.ca}.damaged`];
  writeFileSync(damaged[0]!, other.pair.cert + '\0'.repeat(600));
  await t.rejects(readTlsFiles({ ...paths, crls: damaged }), /--tls-crl .* control character/);
  await t.rejects(readTlsFiles({ ...paths, clientCas: damaged }), /control character/);
});

t.test('a CA that is commented out stays untrusted', async (t) => {
  for (const hidden of [`#${other.pair.cert}`, other.pair.cert.replace(/^(?=.)/gm, '# ')]) {
    t.equal(normalizePem(hidden + ca.pair.cert), ca.pair.cert);
  }
});

t.test('an IPv6 address matches also where Node’s own check matches none', async (t) => {
  t.capture(tls, 'checkServerIdentity', () => new Error('no match'));
  const certificate = new X509Certificate(good.cert).toLegacyObject();
  const matches = (host: string) => checkHostName(host, certificate) === undefined;
  t.strictSame(['::1', '0:0::1', '::1%lo', '::2'].map(matches), [true, true, true, false]);
});
