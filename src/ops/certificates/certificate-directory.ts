/**
 * A directory of certificates: `ca`, `node-ID` and `client-NAME`, each as a .crt and a .key file.
 * Only the owner can read a new key, and a CA is never replaced. The X.509 library loads on use.
 */

import fs from 'node:fs';
import path from 'node:path';
import {
  BadCertificate,
  certificatesIn,
  checkKeyPair,
  type PemFile,
  pemOf,
  privateKeyIn,
  unreadable,
} from '../../net/tls/pem.js';
import { firstMissing, giveTo, type Owner, ownerFor } from '../../storage/ownership.js';
import { replaceFile } from '../../storage/replace-file.js';
import { readSmallFile } from '../../storage/small-file.js';
import { OptionError } from '../terminal/option-error.js';
import type { KeyPair, Subject } from './issue.js';

export const LEAF_DAYS = 365;
const AUTHORITY_DAYS = 3_650;
const MODES = { key: 0o600, cert: 0o644 } as const;

export interface IssuePlan {
  readonly directory: string;
  readonly subjects: readonly Subject[];
  /** True: create the CA. False: use the one in `directory`. */
  readonly isNewAuthority: boolean;
  /** True: the subjects' files may exist, and are replaced. */
  readonly replaces?: boolean;
  /** Default LEAF_DAYS. */
  readonly days?: number;
}

/** The paths of a subject's files, or of the CA's. */
export function filesOf(directory: string, subject: Subject | 'ca'): KeyPair {
  let name = 'ca';
  if (subject !== 'ca' && 'nodeId' in subject) name = `node-${subject.nodeId}`;
  else if (subject !== 'ca') name = `client-${encodeURIComponent(subject.principal)}`;
  return { cert: path.join(directory, `${name}.crt`), key: path.join(directory, `${name}.key`) };
}

/** The flags of `serve` for the node's files in `directory`. */
export function tlsArguments(directory: string, nodeId: number): string[] {
  const { cert, key } = filesOf(directory, { nodeId, hosts: [] });
  return [`--tls-cert=${cert}`, `--tls-key=${key}`, `--tls-ca=${filesOf(directory, 'ca').cert}`];
}

function readFile(label: string): PemFile {
  try {
    return { label, text: pemOf(readSmallFile(label)) };
  } catch (error) {
    throw unreadable(label, error);
  }
}

/** The host names and addresses in a node's present certificate; none if it cannot be read. */
export function certifiedHosts(directory: string, nodeId: number): string[] {
  try {
    const [leaf] = certificatesIn(readFile(filesOf(directory, { nodeId, hosts: [] }).cert));
    const names = leaf.subjectAltName?.split(', ') ?? [];
    return names.flatMap((name) => /^(?:DNS|IP Address):([\w.:*-]+)$/.exec(name)?.[1] ?? []);
  } catch (error) {
    if (error instanceof BadCertificate) return [];
    throw error;
  }
}

/** During a rotation ca.crt may be a bundle, so the certificate is chosen by the key. */
function readAuthority(directory: string): KeyPair {
  const files = filesOf(directory, 'ca');
  if (!fs.existsSync(files.key)) {
    throw new OptionError('--dir', `there is no ${files.key}; holdfast certs init creates a CA`);
  }
  try {
    const [bundle, key] = [readFile(files.cert), readFile(files.key)];
    const privateKey = privateKeyIn(key);
    if (privateKey.asymmetricKeyDetails?.namedCurve !== 'prime256v1') {
      throw new BadCertificate(`${key.label} is not a P-256 key; issue with that CA's own tools`);
    }
    const all = certificatesIn(bundle);
    const text = (all.find((each) => each.checkPrivateKey(privateKey)) ?? all[0]).toString();
    checkKeyPair({ ...bundle, text }, key);
    return { cert: text, key: key.text };
  } catch (error) {
    throw error instanceof BadCertificate ? new OptionError('--dir', error.message) : error;
  }
}

/**
 * Each file appears whole, because a running node may read it at any time. A replaced file keeps
 * its mode, and under root its owner. Root gives a new one to `owner`.
 */
function write(files: KeyPair, pair: KeyPair, replaces: boolean, owner: Owner | null): void {
  for (const part of ['key', 'cert'] as const) {
    const mode = MODES[part];
    const draft = `${files[part]}.${process.pid}.new`;
    if (replaces) {
      const kept = fs.existsSync(files[part]) ? ownerFor(files[part]) : owner;
      replaceFile(files[part], pair[part], { mode, draft, owner: kept });
    } else {
      fs.writeFileSync(files[part], pair[part], { mode, flag: 'wx', flush: true });
      giveTo(owner, files[part]);
    }
  }
}

function demandAbsent(files: KeyPair, advice: string): void {
  const taken = [files.cert, files.key].find((file) => fs.existsSync(file));
  if (taken !== undefined) throw new OptionError('--dir', `${taken} exists; ${advice}`);
}

/** Resolves with the paths that it wrote. Throws OptionError before it writes anything. */
export async function issueInto(plan: IssuePlan): Promise<KeyPair[]> {
  const { directory, subjects, isNewAuthority, replaces = false, days = LEAF_DAYS } = plan;
  const caFiles = filesOf(directory, 'ca');
  const known = isNewAuthority ? null : readAuthority(directory);
  if (isNewAuthority) demandAbsent(caFiles, 'a CA is never replaced, so give another directory');
  const advice = isNewAuthority ? 'give another directory' : '--force replaces it';
  for (const subject of replaces ? [] : subjects) demandAbsent(filesOf(directory, subject), advice);
  const { createAuthority, issue, validFor } = await import('./issue.js');
  const authority = known ?? (await createAuthority(validFor(Math.max(days, AUTHORITY_DAYS))));
  const pairs = await Promise.all(subjects.map((each) => issue(authority, each, validFor(days))));
  const owner = ownerFor(directory);
  const created = fs.existsSync(directory) ? null : firstMissing(directory);
  fs.mkdirSync(directory, { recursive: true });
  if (created !== null) giveTo(owner, created);
  // The directory may be a node's, which must not be able to act as the CA or as a client.
  if (isNewAuthority) {
    write(caFiles, authority, false, null);
    giveTo(owner, caFiles.cert);
  }
  const written = subjects.map((subject) => filesOf(directory, subject));
  for (const [at, subject] of subjects.entries()) {
    const files = filesOf(directory, subject);
    write(files, pairs[at] as KeyPair, replaces, 'nodeId' in subject ? owner : null);
  }
  return isNewAuthority ? [caFiles, ...written] : written;
}
