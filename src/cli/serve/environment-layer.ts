/**
 * Reads the values of `serve`'s flags from the environment. An unknown variable is never an error,
 * because Kubernetes and the other commands use the same prefix.
 */

import { statSync } from 'node:fs';
import { decodeText } from '../../collections/text-file.js';
import { nodeIdsIn } from '../../net/tls/node-identity.js';
import { allowsUsage, certificatesIn } from '../../net/tls/pem.js';
import { readSmallFile } from '../../storage/small-file.js';
import { variableOf } from '../encryption-flags.js';
import { SERVE_FLAGS } from './flags.js';
import {
  type Layer,
  type Problem,
  problemOf,
  readTyped,
  splitList,
  suggestName,
  switchOf,
} from './given.js';

const PREFIX = variableOf('');
/** What Kubernetes and Docker define for a service whose name begins with holdfast. */
const INJECTED = /_(PORT|SERVICE_HOST)(_|$)/;
const PATH_SUFFIX = /_DIR$|(?<=^TLS_\w+)_(FILE|PATH)$/;

export function readEnvironment(environment: NodeJS.ProcessEnv, problems: Problem[]): Layer {
  const layer: Layer = new Map();
  for (const flag of SERVE_FLAGS) {
    const source = variableOf(flag.name);
    // A file of variables with CRLF line ends leaves a CR in each value.
    const typed = { text: environment[source]?.trim() ?? '', source };
    const given = readTyped(flag, typed, problems) ?? '';
    if (given === '') continue;
    const text = flag.kind === 'flag' ? switchOf(given) : given;
    if (text === undefined) {
      problems.push(problemOf(flag.name, source, `give true or false, not '${given}'`));
      continue;
    }
    const items = splitList(flag, text).map((item) => ({ text: item, source }));
    if (items.length > 0) layer.set(flag.name, items);
  }
  return layer;
}

/** A file of variables with a byte order mark leaves the mark in the name of its first variable. */
export function findMarked(environment: NodeJS.ProcessEnv): [string, string][] {
  return SERVE_FLAGS.flatMap(({ name }): [string, string][] =>
    environment[`\ufeff${variableOf(name)}`] ? [[variableOf(name), name]] : [],
  );
}

/** The variables that look like misspellings, each with the flag that was probably meant. */
export function findMisspelt(environment: NodeJS.ProcessEnv): [string, string][] {
  const names = SERVE_FLAGS.map(({ name }) => name);
  const known = new Set(names.map(variableOf));
  return Object.keys(environment).flatMap((variable): [string, string][] => {
    if (!variable.startsWith(PREFIX) || known.has(variable) || INJECTED.test(variable)) return [];
    const meant = suggestName(variable.slice(PREFIX.length).replace(PATH_SUFFIX, ''), names);
    return meant === undefined ? [] : [[variable, meant]];
  });
}

/** False for a file that cannot be read: the node then refuses to start, instead of ignoring it. */
function isClientCertificate(file: string, hasOther: boolean): boolean {
  try {
    // Reading a pipe would use it up.
    if (!statSync(file).isFile()) return false;
    const [leaf] = certificatesIn({ label: file, text: decodeText(readSmallFile(file)) });
    if (nodeIdsIn(leaf.subjectAltName).length > 0) return false;
    // A certificate with serverAuth may be the node's own. Ignoring it would turn TLS off.
    return hasOther || !allowsUsage(leaf, 'serverAuth');
  } catch {
    return false;
  }
}

/**
 * The TLS variables also hold the credentials of client commands. This removes them from `layer`
 * if they name only a CA or a client's certificate, and returns the CA as a layer of its own.
 *
 * @param hasOther true if a flag or the file gives the node a certificate
 */
export function separateClientTls(layer: Layer, hasOther: boolean, warnings: string[]): Layer {
  const [cert] = layer.get('tls-cert') ?? [];
  const isClients =
    cert === undefined ? !layer.has('tls-key') : isClientCertificate(cert.text, hasOther);
  if (!isClients) return new Map();
  if (cert !== undefined) warnings.push(`${cert.source} is ignored: it is not a node certificate`);
  const ca = layer.get('tls-ca');
  for (const name of ['tls-cert', 'tls-key', 'tls-ca']) layer.delete(name);
  return new Map(ca === undefined ? [] : [['tls-ca', ca]]);
}
