/**
 * `holdfast serve --check`: tries the data directory, the certificates, the key file and this
 * process's limit on open files, and prints the values in effect with their sources. It runs no key
 * command, opens no port and prints no secret, so it can run beside the node.
 */

import { statSync } from 'node:fs';
import { IN_UTF16 } from '../../collections/text-file.js';
import { TICK_MS } from '../../limits.js';
import { checkNodeCertificate, readTlsFiles } from '../../net/tls/node-certificate.js';
import type { Logger } from '../../observe/logger.js';
import type { OptionSpec, Output } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { formatTable } from '../../ops/terminal/output.js';
import { FEATURE_LEVEL_FLOOR } from '../../schema/commands.js';
import { misplacedDataIn } from '../../server/bootstrap/misplaced-data.js';
import { checkHttpEngine } from '../../server/http-engine.js';
import { memoryAvailable } from '../../server/memory.js';
import { openFileBudget } from '../../server/open-files.js';
import { demandNotReplaced } from '../../server/replaced.js';
import { demandSafeStart } from '../../server/security/exposure.js';
import { readSecurityRecord } from '../../server/security/security-record.js';
import { optionWarnings, type ServeOptions } from '../../server/serve-options.js';
import { type KeySource, readMasterKey } from '../../storage/encryption/key-source.js';
import { parseMasterKey } from '../../storage/encryption/master-key.js';
import { demandFitStorage } from '../../storage/unfit-storage.js';
import { formatSize } from '../../views/format.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { SERVE_FLAGS } from './flags.js';
import { type Given, type GivenValues, isMemberList, isPath } from './given.js';

const HIDDEN = '(hidden)';

/** The values that follow from others. */
function derivedValues(options: ServeOptions): Readonly<Record<string, string>> {
  const list = (port: 'peer' | 'client'): string =>
    options.members.map((at) => `${at.nodeId}=${formatEndpoint(at[port])}`).join(',');
  return {
    'node-id': String(options.nodeId),
    client: formatEndpoint(options.client),
    http: options.http === null ? 'off' : formatEndpoint(options.http),
    peer: formatEndpoint(options.peer),
    peers: list('peer'),
    clients: list('client'),
    'heartbeat-ms': String(options.timers.heartbeatTicks * TICK_MS),
    'election-timeout-ms': String(options.timers.electionTicks * TICK_MS),
    'memory-max': formatSize(memoryAvailable()),
    'auth-required': String(options.isAuthRequired),
    'tls-required': String(options.isTlsForced),
    'log-tail-entries': String(options.compaction.tailEntries),
    'feature-level-max': String(options.featureLevelMax),
    'otlp-endpoint': options.spansUrl ?? '',
  };
}

function withoutSecret(flag: OptionSpec, text: string): string {
  if (text === '') return text;
  if (flag.value === 'CMD') return HIDDEN;
  // A key may have been given in place of its path.
  const isKey = (part: string): boolean => typeof parseMasterKey(Buffer.from(part)) !== 'string';
  const tails = text.split('/').map((_part, at, parts) => parts.slice(at).join('/'));
  if (isPath(flag) && flag.name.includes('key') && tails.some(isKey)) return HIDDEN;
  if (flag.value !== 'URL') return text;
  return text.replace(/\/\/.*@/, `//${HIDDEN}@`).replace(/\?.*/, `?${HIDDEN}`);
}

function rowsOf(options: ServeOptions, given: GivenValues): (Given & { name: string })[] {
  const derived = derivedValues(options);
  return SERVE_FLAGS.filter(({ name }) => name !== 'check').flatMap((flag) => {
    const { name, kind, defaultText = '' } = flag;
    const items = given.all(name);
    const text = derived[name] ?? (kind === 'flag' ? 'false' : defaultText);
    const isWhole = items.length === 0 || isMemberList(flag);
    const shown = isWhole ? [{ text, source: items[0]?.source ?? 'default' }] : items;
    return shown.map((item) => ({ ...item, name, text: withoutSecret(flag, item.text) }));
  });
}

async function checkDataDirectory(options: ServeOptions): Promise<void> {
  const { dataDirectory: directory } = options;
  if (statSync(directory, { throwIfNoEntry: false })?.isDirectory() === false) {
    throw new Error(`--data: ${directory} is not a directory`);
  }
  demandNotReplaced(options);
  const misplaced = misplacedDataIn(directory);
  if (misplaced !== '') throw new Error(misplaced);
  demandSafeStart(options, readSecurityRecord(directory));
}

async function checkStorage({ allowsUnsafeStorage, dataDirectory }: ServeOptions): Promise<void> {
  if (!allowsUnsafeStorage) demandFitStorage(dataDirectory);
}

/** A previous key may be gone on purpose, so the only fault is a file that is saved as UTF-16. */
async function checkPreviousKey(source: KeySource): Promise<void> {
  await readMasterKey(source).catch((error: Error) => {
    if (error.message.includes(IN_UTF16)) throw error;
  });
}

/** Why the node could not use its data directory, HTTP engine, open files, certificates or key. */
async function fileFaults(options: ServeOptions, logger: Pick<Logger, 'warn'>): Promise<string[]> {
  const { tlsFiles, nodeId, keySources } = options;
  const results = await Promise.allSettled([
    checkDataDirectory(options),
    checkStorage(options),
    Promise.resolve().then(() => checkHttpEngine(options, logger)),
    Promise.resolve().then(() => openFileBudget(logger)),
    tlsFiles && readTlsFiles(tlsFiles).then((files) => checkNodeCertificate(files, nodeId)),
    keySources?.current.kind === 'file' && readMasterKey(keySources.current),
    ...(keySources?.previous ?? []).filter(({ kind }) => kind === 'file').map(checkPreviousKey),
  ]);
  return results.flatMap((at) => (at.status === 'rejected' ? [(at.reason as Error).message] : []));
}

/** Resolves with the exit code. */
export async function checkConfiguration(
  options: ServeOptions,
  given: GivenValues,
  output: Output,
): Promise<number> {
  const rows = rowsOf(options, given).filter(({ text }) => text !== '');
  const values = rows.map(({ name, text, source }) => ({ name, value: text, source }));
  const table = rows.map(({ name, text, source }) => [name, source, text]);
  output.result({ values }, formatTable([['KEY', 'SOURCE', 'VALUE'], ...table]));
  for (const warning of optionWarnings(options)) output.note(warning);
  if (options.featureLevelMax < FEATURE_LEVEL_FLOOR) {
    const flag = `--feature-level-max ${options.featureLevelMax}`;
    output.note(`${flag} counts as at least ${FEATURE_LEVEL_FLOOR} (docs/operations/upgrading.md)`);
  }
  const faults = await fileFaults(options, { warn: (_fields, text) => output.note(text) });
  for (const fault of faults) output.failure('FILE_UNUSABLE', fault, {});
  return faults.length === 0 ? ExitCode.Ok : ExitCode.Configuration;
}
