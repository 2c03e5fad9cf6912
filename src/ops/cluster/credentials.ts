/**
 * Reads the TLS files and the token of a command from its flags and the environment. A token is
 * never a flag's value, because other users of the machine can read a process's arguments.
 */

import { statSync } from 'node:fs';
import { tokenBytes, tokenFault } from '../../client/connection/credentials.js';
import type { TlsTexts } from '../../client/connection/tls-source.js';
import { decodeText, NotUtf8 } from '../../collections/text-file.js';
import type { PeerCredentials } from '../../net/peers/node-socket.js';
import {
  BadCertificate,
  certificatesIn,
  checkKeyPair,
  matchKeyPair,
  type PemFile,
} from '../../net/tls/pem.js';
import { normalizePem } from '../../net/tls/pem-text.js';
import { readSmallFile, whyUnreadable } from '../../storage/small-file.js';
import { unquoted } from '../../views/shell-quote.js';
import type { CommandInput } from '../terminal/command.js';
import { OptionError } from '../terminal/option-error.js';
import { typedPath } from '../terminal/typed-value.js';
import { TokenCommand } from './token-command.js';

export const TOKEN_FLAGS = ['auth-token-file', 'auth-token-command'];
export const TOKEN_VARIABLES = ['HOLDFAST_AUTH_TOKEN', 'HOLDFAST_AUTH_TOKEN_COMMAND'];

/** Options of connect(), in the forms that a command has them. */
export interface CommandCredentials {
  readonly tls?: TlsTexts | (() => TlsTexts);
  readonly authToken?: () => string | Promise<string>;
  readonly allowPlainTextToken?: boolean;
}

type Flags = Pick<CommandInput, 'text' | 'flag' | 'isOfProfile'>;

interface GivenFile extends PemFile {
  /** The flag or variable that named it. */
  readonly option: string;
}

/** What was read from pipes, such as that of `<(command)`, which can be read only once. */
const piped = new Map<string, Buffer>();

/** A value that is not a path may be a secret that was given by mistake, so it is not shown. */
function readText(option: string, file: string, isPathShown: boolean): string {
  try {
    const bytes = piped.get(file) ?? readSmallFile(file);
    if (!statSync(file).isFile()) piped.set(file, bytes);
    return decodeText(bytes);
  } catch (error) {
    if (error instanceof NotUtf8) throw new OptionError(option, `${file} ${error.message}`);
    const why = whyUnreadable(error);
    throw new OptionError(option, `cannot read ${isPathShown ? file : 'the file'} (${why})`);
  }
}

function readPem(input: Flags, environment: NodeJS.ProcessEnv, part: string): GivenFile | null {
  const flag = input.text(`tls-${part}`);
  const option = flag === undefined ? `HOLDFAST_TLS_${part.toUpperCase()}` : `--tls-${part}`;
  const given = flag ?? (unquoted(environment[option] ?? '') ? environment[option] : undefined);
  if (given === undefined) return null;
  if (given.includes('-----BEGIN')) throw new OptionError(option, 'give a path, not the contents');
  const file = typedPath(option, given);
  return { option, label: file, text: normalizePem(readText(option, file, true)) };
}

function check({ option }: GivenFile, work: () => unknown): void {
  try {
    work();
  } catch (error) {
    throw error instanceof BadCertificate ? new OptionError(option, error.message) : error;
  }
}

function readTls(input: Flags, environment: NodeJS.ProcessEnv, hasToken: boolean): TlsTexts {
  const ca = readPem(input, environment, 'ca');
  const cert = readPem(input, environment, 'cert');
  const key = readPem(input, environment, 'key');
  const servername =
    input.text('tls-server-name') ?? unquoted(environment['HOLDFAST_TLS_SERVER_NAME'] ?? '');
  if (cert !== null && key === null) throw new OptionError(cert.option, 'give --tls-key too');
  if (cert === null && key !== null) throw new OptionError(key.option, 'give --tls-cert too');
  if (ca !== null) check(ca, () => certificatesIn(ca));
  // A token takes precedence, so a certificate beside it may have expired.
  const checkPair = hasToken ? matchKeyPair : checkKeyPair;
  if (cert !== null && key !== null) check(cert, () => checkPair(cert, key));
  const pair = cert !== null && key !== null && { cert: cert.text, key: key.text };
  return { ...(ca && { ca: ca.text }), ...pair, ...(servername && { servername }) };
}

function checkToken(option: string, text: string): string {
  const fault = tokenFault(text);
  if (fault !== '') throw new OptionError(option, `the token ${fault}`);
  return text.trim();
}

/**
 * Files are read again for each connection, so a long-running command follows a rotation. Only the
 * first reading throws.
 */
function rereading<Value>(read: () => Value): () => Value {
  let value = read();
  return () => {
    try {
      value = read();
    } catch {
      // The files are being replaced, so their previous contents are the best there is.
    }
    return value;
  };
}

export type TokenOrigin =
  | { readonly kind: 'variable'; readonly token: string }
  | { readonly kind: 'file'; readonly file: string }
  | { readonly kind: 'command'; readonly command: TokenCommand };

/** Token commands by command line, so that reading the flags again does not start a second one. */
const commands = new Map<string, TokenCommand>();

function commandOrigin(option: string, line: string, environment: NodeJS.ProcessEnv): TokenOrigin {
  if (line.trim() === '') throw new OptionError(option, 'must not be empty');
  const command = commands.get(line) ?? new TokenCommand(option, line.trim(), environment);
  commands.set(line, command);
  return { kind: 'command', command };
}

/** A flag wins over a variable, and HOLDFAST_AUTH_TOKEN_COMMAND over HOLDFAST_AUTH_TOKEN. */
export function tokenOriginOf(input: Flags, environment = process.env): TokenOrigin | undefined {
  const [file, line] = [input.text('auth-token-file'), input.text('auth-token-command')];
  if (line !== undefined) {
    if (file === undefined) return commandOrigin('--auth-token-command', line, environment);
    throw new OptionError('--auth-token-command', 'give either this or --auth-token-file');
  }
  if (file !== undefined) return { kind: 'file', file: typedPath('--auth-token-file', file) };
  const [token, command] = TOKEN_VARIABLES.map((name) => environment[name]);
  if (command?.trim()) return commandOrigin('HOLDFAST_AUTH_TOKEN_COMMAND', command, environment);
  if (!token) return undefined;
  return { kind: 'variable', token: checkToken('HOLDFAST_AUTH_TOKEN', unquoted(token)) };
}

function readToken(input: Flags, environment: NodeJS.ProcessEnv): CommandCredentials['authToken'] {
  const origin = tokenOriginOf(input, environment);
  if (origin?.kind === 'variable') return () => origin.token;
  if (origin?.kind === 'command') return () => origin.command.current();
  const option = '--auth-token-file';
  const isShown = input.isOfProfile?.('auth-token-file') === true;
  return origin && rereading(() => checkToken(option, readText(option, origin.file, isShown)));
}

/** Throws OptionError. */
export function readCredentials(input: Flags, environment = process.env): CommandCredentials {
  const authToken = readToken(input, environment);
  const tls = rereading(() => readTls(input, environment, authToken !== undefined));
  return {
    ...(Object.keys(tls()).length > 0 && { tls }),
    ...(authToken && { authToken }),
    ...(input.flag('allow-plain-text-token') && { allowPlainTextToken: true }),
  };
}

/** The variables with credentials that a flag has replaced. They may be another principal's. */
export function replacedVariables(input: Flags): string[] {
  const certificate = ['HOLDFAST_TLS_CERT', 'HOLDFAST_TLS_KEY'];
  const hasToken = TOKEN_FLAGS.some((flag) => input.text(flag) !== undefined);
  if (hasToken) return [...TOKEN_VARIABLES, ...certificate];
  return (input.text('tls-cert') ?? input.text('tls-key')) === undefined ? [] : certificate;
}

/** What the TLS files hold now; undefined for plain text. */
export function currentTls({ tls }: CommandCredentials): TlsTexts | undefined {
  return typeof tls === 'function' ? tls() : tls;
}

/** The same credentials for a peer port. With TLS they never fall back to plain text. */
export async function peerCredentialsOf(
  credentials: CommandCredentials = {},
): Promise<PeerCredentials> {
  const tls = currentTls(credentials) ?? null;
  const { authToken, allowPlainTextToken: allowsPlainTextToken } = credentials;
  const token = authToken && tokenBytes(await authToken());
  return { tls, isTlsRequired: tls !== null, token, allowsPlainTextToken };
}
