/**
 * Writes the files of a new secure cluster: the CA, the configuration and the unit, and a directory
 * for each node with the files that its machine needs.
 *
 * A node's directory has no key but its own. It has no data either, so a copy of it can never
 * create a cluster.
 */
import fs from 'node:fs';
import path from 'node:path';
import { filesOf, issueInto } from './certificate-directory.js';

const CERTS = 'certs';
const CONFIGURATION = 'holdfast.yaml';
const UNIT = 'holdfast.service';
/** Every node's certificate has this name too, so that a proxy can check one name for all. */
const COMMON_HOST = 'holdfast';
/** The node's user must be able to enter /etc/holdfast, whatever the operator's umask is. */
const MODES = { directory: 0o755, file: 0o644 } as const;

export function caFileIn(directory: string): string {
  return filesOf(path.join(directory, CERTS), 'ca').cert;
}

export function nodeDirectoryIn(directory: string, host: string): string {
  return path.join(directory, 'nodes', host);
}

/** An IPv6 address needs brackets, and YAML needs quotes around those. */
function peerOf(host: string): string {
  return host.includes(':') ? `"[${host}]"` : host;
}

function configurationOf(hosts: readonly string[]): string {
  return `# docs/operations/configuration.md explains the keys.
data: /var/lib/holdfast/data
peers:
${hosts.map((host, at) => `  ${at + 1}: ${peerOf(host)}`).join('\n')}
tls-ca: ${CERTS}/ca.crt
tls-cert: ${CERTS}/node-{node-id}.crt
tls-key: ${CERTS}/node-{node-id}.key
tls-required: true
auth-required: true
# Keep this equal to the memory limit of the unit or the container.
memory-max: 2GiB
`;
}

function writePublic(file: string, content: string | Buffer): void {
  fs.writeFileSync(file, content, { flag: 'wx', flush: true });
  fs.chmodSync(file, MODES.file);
}

/**
 * @param directory an empty one
 * @param hosts in the order of their node ids, from 1
 */
export async function writeClusterFiles(
  directory: string,
  hosts: readonly string[],
  unit: string,
): Promise<void> {
  const certs = path.join(directory, CERTS);
  const subjects = hosts.map((host, at) => ({
    nodeId: at + 1,
    hosts: [...new Set([host, COMMON_HOST])],
  }));
  await issueInto({ directory: certs, subjects, isNewAuthority: true });
  const configuration = configurationOf(hosts);
  writePublic(path.join(directory, CONFIGURATION), configuration);
  writePublic(path.join(directory, UNIT), unit);
  for (const subject of subjects) {
    const own = nodeDirectoryIn(directory, subject.hosts[0] as string);
    const ownCerts = path.join(own, CERTS);
    fs.mkdirSync(ownCerts, { recursive: true });
    for (const each of [own, ownCerts]) fs.chmodSync(each, MODES.directory);
    writePublic(path.join(own, CONFIGURATION), `${configuration}node-id: ${subject.nodeId}\n`);
    writePublic(path.join(own, UNIT), unit);
    const [from, to] = [filesOf(certs, subject), filesOf(ownCerts, subject)];
    writePublic(caFileIn(own), fs.readFileSync(caFileIn(directory)));
    writePublic(to.cert, fs.readFileSync(from.cert));
    fs.writeFileSync(to.key, fs.readFileSync(from.key), { mode: 0o600, flag: 'wx', flush: true });
  }
}
