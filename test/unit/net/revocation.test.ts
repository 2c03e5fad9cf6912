/** A revocation list finds its CA by name, however the two encode that name. */
import { generateKeyPairSync, type KeyObject, sign, X509Certificate } from 'node:crypto';
import t from 'tap';
import { readRevocations, revocationIdOf, revocationPem } from '../../../src/net/tls/revocation.js';

function der(tag: number, ...parts: Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const long = length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from([tag, ...(length < 0x80 ? [length] : long)]), content]);
}

const ED25519 = der(0x30, der(0x06, Buffer.from('2b6570', 'hex')));
const TIME = der(0x17, Buffer.from('400101000000Z'));
const SERIAL = der(0x02, Buffer.from([7]));
const keys = generateKeyPairSync('ed25519');

function signed(key: KeyObject, ...fields: Buffer[]): Buffer {
  const body = der(0x30, ...fields);
  return der(0x30, body, ED25519, der(0x03, Buffer.from([0]), sign(null, body, key)));
}

function nameOf(tag: number, bytes: Buffer, type = '550403'): Buffer {
  return der(0x30, der(0x31, der(0x30, der(0x06, Buffer.from(type, 'hex')), der(tag, bytes))));
}

const utf8 = (text: string) => nameOf(0x0c, Buffer.from(text));

/** It signs itself, so it is both the CA and the certificate that the lists revoke. */
function certificateOf(name: Buffer): X509Certificate {
  const key = keys.publicKey.export({ type: 'spki', format: 'der' });
  const validity = der(0x30, TIME, TIME);
  return new X509Certificate(signed(keys.privateKey, SERIAL, ED25519, name, validity, name, key));
}

async function verdictOf(caName: Buffer, listName: Buffer, key = keys.privateKey) {
  const ca = certificateOf(caName);
  const list = signed(key, ED25519, listName, TIME, der(0x30, der(0x30, SERIAL, TIME)));
  const file = { label: 'a.crl', text: revocationPem(list) };
  const { ids, warnings } = await readRevocations([file], [ca]);
  return { isRevoked: ids.has(revocationIdOf(ca)), warnings };
}

t.test('the string type, case, spacing and composition of a name do not count', async (t) => {
  const wide = Buffer.concat([...'Büro CA'].map((each) => Buffer.of(0, 0, 0, each.charCodeAt(0))));
  const pairs = {
    printable: ['Example CA', nameOf(0x13, Buffer.from('Example CA'))],
    ia5: ['Example CA', nameOf(0x16, Buffer.from('Example CA'))],
    teletex: ['Büro CA', nameOf(0x14, Buffer.from('Büro CA', 'latin1'))],
    bmp: ['Büro CA', nameOf(0x1e, Buffer.from('Büro CA', 'utf16le').swap16())],
    universal: ['Büro CA', nameOf(0x1c, wide)],
    spacing: ['Example CA', utf8(' EXAMPLE   ca ')],
    composition: ['Büro CA', utf8('Bu\u0308ro CA')],
  } as const;
  for (const [kind, [ca, list]] of Object.entries(pairs)) {
    t.strictSame(await verdictOf(utf8(ca), list), { isRevoked: true, warnings: [] }, kind);
  }
  const other = generateKeyPairSync('ed25519').privateKey;
  await t.rejects(verdictOf(utf8('Example CA'), pairs.printable[1], other), /is not signed by/);
});

t.test('a list that matches no CA gives a warning', async (t) => {
  for (const name of [utf8('ExampleCA'), nameOf(0x0c, Buffer.from('Example CA'), '55040a')]) {
    const { isRevoked, warnings } = await verdictOf(utf8('Example CA'), name);
    t.equal(isRevoked, false);
    t.match(warnings.join(), /list of "Example ?CA" in a\.crl matches no CA/);
  }
});
