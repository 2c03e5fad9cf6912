/**
 * Reads certificate revocation lists (RFC 5280 §5). OpenSSL's own check is not used: it needs a
 * current list of every CA, so one late list would stop the cluster, and it ends no connection.
 *
 * A CA needs no list. A list belongs to the CA whose name it has (distinguished-name.ts). If no
 * known CA has that name, its signature is not checked and the node warns, but it still applies to
 * an intermediate that callers present. Delta and indirect lists are read as complete ones. Once
 * anything is revoked, trust.ts refuses a chain whose path it cannot determine.
 */
import { constants, createHash, verify, type X509Certificate } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type Element, elementAt, elementsIn, Tag } from './der.js';
import { canonicalName, shortName } from './distinguished-name.js';
import { BadCertificate, type PemFile, wholePemOf } from './pem.js';
import { pemBlocksIn } from './pem-text.js';

const [BEGIN, END] = ['-----BEGIN X509 CRL-----', '-----END X509 CRL-----'];
const ENTRIES_PER_TURN = 2_048;
const NAME_CHARACTERS_MAX = 100;

export interface Revocations {
  /** As revocationIdOf gives them. */
  readonly ids: Set<string>;
  /** The wall-clock time by which the first list should have been replaced. */
  nextUpdateMs: number;
  /** A sentence for each list whose issuer is none of the known CAs. */
  readonly warnings: string[];
}

function idPrefixOf(issuer: Element): string {
  const hash = createHash('sha256').update(canonicalName(issuer)).digest();
  return `${hash.toString('base64', 0, 12)}:`;
}

/** Serial number, algorithm, issuer, validity and subject. */
function fieldsOf({ raw }: X509Certificate): [Element, Element, Element, Element, Element] {
  const fields = [...elementsIn(elementAt(elementAt(raw).content).content)];
  return fields.slice(fields[0]?.tag === Tag.Explicit0 ? 1 : 0) as ReturnType<typeof fieldsOf>;
}

/** A list names a certificate by its issuer and its serial number. */
export function revocationIdOf(certificate: X509Certificate): string {
  const [serial, , issuer] = fieldsOf(certificate);
  return idPrefixOf(issuer) + serial.content.toString('hex');
}

/** The file as PEM. CAs publish their lists as DER. */
export function revocationPem(bytes: Buffer): string {
  // Only the shortest lists have a length of one byte. Their first element then follows it.
  const isDer = bytes[0] === Tag.Sequence && ((bytes[1] ?? 0) > 0x80 || bytes[2] === Tag.Sequence);
  return isDer ? `${BEGIN}\n${bytes.toString('base64')}\n${END}\n` : wholePemOf(bytes);
}

function isSignedBy(
  { publicKey: key }: X509Certificate,
  signed: Buffer,
  signature: Buffer,
): boolean {
  if (key.asymmetricKeyType?.startsWith('ed')) return verify(null, signed, key, signature);
  const forms = [key, { key, padding: constants.RSA_PKCS1_PSS_PADDING }];
  return ['sha256', 'sha384', 'sha512', 'sha1'].some((hash) =>
    forms.some((form) => verify(hash, signed, form, signature)),
  );
}

function timeOf({ tag, content }: Element): number {
  const digits = `${tag === Tag.UtcTime ? '20' : ''}${content.toString('latin1')}`;
  return Date.parse(digits.replace(/^(.{4})(..)(..)(..)(..)(..)/, '$1-$2-$3T$4:$5:$6'));
}

function isTime(element?: Element): element is Element {
  return element?.tag === Tag.UtcTime || element?.tag === Tag.GeneralizedTime;
}

function unmatchedWarning(label: string, issuer: Element): string {
  const name = JSON.stringify(shortName(issuer).slice(0, NAME_CHARACTERS_MAX));
  return (
    `the revocation list of ${name} in ${label} matches no CA of this node, so it may ` +
    'revoke nothing; add that CA to --tls-ca or --tls-client-ca, or remove the list'
  );
}

/** Returns false if the signature is wrong. Throws if the list is malformed. */
async function addList(
  list: Element,
  label: string,
  cas: readonly X509Certificate[],
  all: Revocations,
): Promise<boolean> {
  const [signed, , signature] = elementsIn(list.content);
  if (signed === undefined || signature === undefined) throw new RangeError('no signature');
  const fields = [...elementsIn(signed.content)];
  const [, issuer, thisUpdate, ...rest] = fields.slice(fields[0]?.tag === Tag.Integer ? 1 : 0);
  if (issuer === undefined || !isTime(thisUpdate)) throw new RangeError('not a list');
  const name = canonicalName(issuer);
  const named = cas.filter((ca) => canonicalName(fieldsOf(ca)[4]) === name);
  // The list of an intermediate that only callers present cannot be verified here, but it applies.
  if (named.length === 0) all.warnings.push(unmatchedWarning(label, issuer));
  const bits = signature.content.subarray(1);
  if (named.length > 0 && !named.some((ca) => isSignedBy(ca, signed.whole, bits))) return false;
  if (isTime(rest[0])) all.nextUpdateMs = Math.min(all.nextUpdateMs, timeOf(rest[0]));
  const prefix = idPrefixOf(issuer);
  const entries = rest.find(({ tag }) => tag === Tag.Sequence)?.content ?? Buffer.alloc(0);
  let count = 0;
  for (const { content } of elementsIn(entries)) {
    all.ids.add(prefix + elementAt(content).content.toString('hex'));
    if (++count % ENTRIES_PER_TURN === 0) await nextTurn();
  }
  return true;
}

/** Rejects with BadCertificate. */
export async function readRevocations(
  files: readonly PemFile[],
  cas: readonly X509Certificate[],
): Promise<Revocations> {
  const all: Revocations = { ids: new Set(), nextUpdateMs: Number.POSITIVE_INFINITY, warnings: [] };
  for (const file of files) await addFile(file, cas, all);
  return all;
}

async function addFile(
  file: PemFile,
  cas: readonly X509Certificate[],
  all: Revocations,
): Promise<void> {
  const blocks = pemBlocksIn(file.text).filter((block) => block.startsWith(BEGIN));
  if (blocks.length === 0) throw new BadCertificate(`${file.label} contains no revocation list`);
  for (const [at, block] of blocks.entries()) {
    const der = Buffer.from(block.slice(BEGIN.length, block.indexOf(END)), 'base64');
    let fault = der.length === 0 ? 'is empty' : '';
    try {
      for (const list of elementsIn(der)) {
        if (!(await addList(list, file.label, cas, all)))
          fault = 'is not signed by the CA that it names';
      }
    } catch {
      fault = 'is damaged or incomplete';
    }
    if (fault !== '') throw new BadCertificate(`${file.label}: list ${at + 1} ${fault}`);
  }
}
