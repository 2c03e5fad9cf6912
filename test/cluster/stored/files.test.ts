/** The configuration files, keys and profiles of each release mean the same to this build. */
import fs from 'node:fs';
import t, { type Test } from 'tap';
import { matchKeyPair } from '../../../src/net/tls/pem.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { json } from '../harness/restored-cluster.js';
import { type ConfigurationRow, FILES_RELEASES, type FilesContents } from './archives.js';
import { Unpacked } from './unpacked.js';

type Files = Unpacked<FilesContents>;

async function checkConfigurations(t: Test, stored: Files): Promise<void> {
  // The check makes a TLS handshake, which the stored certificates pass only until they expire.
  fs.rmSync(stored.at('certs'), { recursive: true });
  await json('certs', 'init', '--dir', stored.at('certs'), '--node', '1=holdfast-1');
  fs.copyFileSync(stored.at('certs/node-1.crt'), stored.at('node-1.crt'));
  const { configurations, directory } = stored.contents;
  for (const [file, rows] of Object.entries(configurations)) {
    // The check also reads the data directory, which must not be that of an installed node.
    const text = fs.readFileSync(stored.at(file), 'utf8');
    fs.writeFileSync(stored.at(file), text.replace('data: /', `data: ${stored.directory}/`));
    const { values } = await json(
      'serve',
      '--config',
      stored.at(file),
      '--node-id',
      '1',
      '--check',
    );
    const given = (values as ConfigurationRow[]).filter(({ source }) => source !== 'default');
    const textsOf = (all: readonly ConfigurationRow[], below: string) =>
      all.map(({ name, value }) => `${name}: ${value.replace(below, '')}`).sort();
    t.strictSame(textsOf(given, stored.directory), textsOf(rows, directory), file);
  }
}

async function checkCertificates(t: Test, stored: Files): Promise<void> {
  const read = (label: string) => ({ label, text: fs.readFileSync(stored.at(label), 'utf8') });
  const open = (name: string) => matchKeyPair(read(`certs/${name}.crt`), read(`certs/${name}.key`));
  const clock = t.capture(Date, 'now', () => stored.contents.unixMs);
  await json('certs', 'node', '2', '--host', 'db-2', '--dir', stored.at('certs'));
  clock.restore();
  const { publicKey } = open('ca');
  for (const name of ['node-1', 'client-admin', 'node-2']) {
    t.ok(open(name).verify(publicKey), `${name} has its key, and is signed by the stored CA`);
  }
}

for (const { name } of FILES_RELEASES) {
  t.test(`the files of ${name}`, async (t) => {
    const stored: Files = new Unpacked(t, `files-${name}`);
    const { key, profiles } = stored.contents;
    const keyFlags = ['--encryption-key-file', stored.at('master.key')];
    matchExactly(t, await json('key', 'fingerprint', ...keyFlags), key);
    await checkCertificates(t, stored);
    await checkConfigurations(t, stored);
    if (profiles === undefined) return;
    t.intercept(process, 'env', { value: { ...process.env, XDG_CONFIG_HOME: stored.directory } });
    matchExactly(t, await json('profile', 'list'), profiles);
  });
}
