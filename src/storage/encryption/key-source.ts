/**
 * Reads master keys from files and commands. No error quotes a file's contents, a command or its
 * output, because each of them may hold the key.
 */
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import { LogError, LogErrorCode } from '../log/log-error.js';
import { type MasterKey, type MasterKeys, parseMasterKey } from './master-key.js';

export interface KeySource {
  readonly kind: 'file' | 'command';
  /** A path, or a line for the shell. */
  readonly value: string;
  /** The flag or environment variable that gave it. */
  readonly origin: string;
}

export interface KeySources {
  readonly current: KeySource;
  readonly previous: readonly KeySource[];
}

/** A key command is killed after this long. */
export const KEY_COMMAND_MS_MAX = 30_000;
const SAVED_BYTES_MAX = 4_096;
/** How long to read after a command's exit, if a daemon that it started keeps the pipe open. */
const OPEN_PIPE_MS = 500;
const ADVICE =
  'A key is 32 random bytes, as 64 hexadecimal digits or in base64; ' +
  '`holdfast key generate FILE` creates one.';

function unusable({ origin }: KeySource, text: string): LogError {
  return new LogError(LogErrorCode.KeyUnusable, `${origin}: ${text}`);
}

/** Reads a bounded amount, because the path may be a pipe or a device. */
async function readFile(source: KeySource): Promise<Buffer> {
  try {
    const parts: Buffer[] = await fs
      .createReadStream(source.value, { end: SAVED_BYTES_MAX })
      .toArray();
    return Buffer.concat(parts);
  } catch (error) {
    const { code = 'unknown error' } = error as NodeJS.ErrnoException;
    const isKey = typeof parseMasterKey(Buffer.from(source.value)) !== 'string';
    const what = isKey ? 'the value, which looks like a key and not like a path,' : source.value;
    throw unusable(source, `${what} cannot be read (${code}).`);
  }
}

function runCommand(source: KeySource, timeoutMs: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const child = spawn(source.value, { shell: true, stdio: ['ignore', 'pipe', 'ignore'] });
    let output = Buffer.alloc(0);
    const end = (failure: string | null): void => {
      clearTimeout(timer);
      child.removeAllListeners('exit').kill('SIGKILL');
      child.stdout.destroy();
      const advice = 'Its output is never logged; run it by hand, as the same user, to see why.';
      if (failure === null) resolve(output);
      else reject(unusable(source, `the command ${failure}. ${advice}`));
    };
    let timer = setTimeout(() => end(`did not finish within ${timeoutMs} ms`), timeoutMs);
    child.stdout.on('data', (part: Buffer) => {
      output = Buffer.concat([output, part]);
      if (output.length > SAVED_BYTES_MAX) end(null);
    });
    child.on('error', ({ code }: NodeJS.ErrnoException) => end(`could not be started (${code})`));
    child.on('exit', (status, signal) => {
      if (status !== 0) return end(`ended with ${signal ?? `exit code ${status}`}`);
      clearTimeout(timer);
      timer = setTimeout(() => setImmediate(() => end(null)), OPEN_PIPE_MS);
      child.on('close', () => end(null));
    });
  });
}

/** Rejects with LogError KEY_UNUSABLE. */
export async function readMasterKey(
  source: KeySource,
  timeoutMs = KEY_COMMAND_MS_MAX,
): Promise<MasterKey> {
  const isFile = source.kind === 'file';
  const saved = await (isFile ? readFile(source) : runCommand(source, timeoutMs));
  const key = saved.length > SAVED_BYTES_MAX ? 'is too long' : parseMasterKey(saved);
  if (typeof key !== 'string') return key;
  const what = isFile ? `the key in ${source.value}` : 'the output of the command';
  throw unusable(source, `${what} ${key}. ${ADVICE}`);
}

/**
 * Null without sources. A previous key may be unreadable, so that a node still starts after a
 * retired key has been destroyed.
 */
export async function readMasterKeys(
  sources: KeySources | null | undefined,
): Promise<MasterKeys | null> {
  if (!sources) return null;
  const current = await readMasterKey(sources.current);
  const previous: MasterKey[] = [];
  const problems: string[] = [];
  for (const source of sources.previous) {
    await readMasterKey(source).then(
      (key) => previous.push(key),
      (error: Error) => problems.push(error.message),
    );
  }
  return { current, previous, problems };
}
