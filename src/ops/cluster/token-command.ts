/**
 * Gets tokens from a shell command. No message quotes the command or its output, because either may
 * hold a secret.
 */
import { type SpawnOptions, spawn, spawnSync } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { tokenFault } from '../../client/connection/credentials.js';
import { MS_PER_S } from '../../collections/units.js';
import { OptionError } from '../terminal/option-error.js';

const RUN_MS_MAX = 30_000;
const OUTPUT_BYTES_MAX = 65_536;
/** A handshake cannot wait long. After this time it uses the previous token, if that is valid. */
const PATIENCE_MS = 500;
/** A client opens several connections at once, and they share one run. */
const REUSE_MS_MIN = 1_000;
const REUSE_MS_MAX = 30_000;

interface CommandResult {
  readonly status: number | null;
  readonly signal: string | null;
  readonly stdout: string;
  readonly error?: NodeJS.ErrnoException;
}

/** The end of a sentence; '' if the run has printed a token. */
function faultOf({ status, signal, stdout, error }: CommandResult): string {
  if (error?.code === 'ETIMEDOUT') return `did not finish within ${RUN_MS_MAX / MS_PER_S} s`;
  if (stdout.length > OUTPUT_BYTES_MAX) return 'printed too much for a token';
  if (error !== undefined) return `could not be started (${error.code})`;
  if (status !== 0) return `ended with ${signal ?? `exit code ${status}`}`;
  if (stdout.trim().startsWith('{')) return 'printed JSON, but must print only the token';
  const fault = tokenFault(stdout);
  return fault && `printed a text that ${fault}`;
}

/** The time that a JSON Web Token has left by this machine's clock; NaN for another token. */
function leftMsOf(token: string): number {
  try {
    const { exp } = JSON.parse(`${Buffer.from(token.split('.')[1] ?? '', 'base64url')}`);
    return exp * MS_PER_S - Date.now();
  } catch {
    return Number.NaN;
  }
}

/** Leaves the event loop free for renewals. Unless awaited, the run does not delay the exit. */
function runInBackground(line: string, options: SpawnOptions): Promise<CommandResult> {
  return new Promise((resolve) => {
    const child = spawn(line, { ...options, detached: true });
    let stdout = '';
    const kill = (): void => {
      try {
        if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
      } catch {
        // It has ended already.
      }
    };
    const end = (result: Partial<CommandResult>): void => {
      clearTimeout(timer);
      process.off('exit', kill);
      if (result.status === undefined) kill();
      child.stdout?.destroy();
      resolve({ status: null, signal: null, stdout, ...result });
    };
    const late = Object.assign(new Error('late'), { code: 'ETIMEDOUT' });
    const timer = setTimeout(() => end({ error: late }), RUN_MS_MAX).unref();
    process.once('exit', kill);
    child.stdout?.on('data', (part: Buffer) => {
      stdout += part;
      if (stdout.length > OUTPUT_BYTES_MAX) end({});
    });
    child.on('error', (error) => end({ error }));
    child.on('close', (status, signal) => end({ status, signal }));
    child.unref();
    (child.stdout as { unref?(): void } | null)?.unref?.();
  });
}

export class TokenCommand {
  /** What was wrong with the last run, as the end of a sentence; '' if nothing was. */
  fault = '';
  #token = '';
  #reuseUntilMs = 0;
  #running: Promise<void> | undefined;
  readonly #line: string;
  readonly #options: SpawnOptions;

  /** Runs the command once, and throws OptionError if that fails. */
  constructor(option: string, line: string, environment: NodeJS.ProcessEnv) {
    // A command that calls holdfast must not be led back to itself.
    const env = { ...environment, HOLDFAST_AUTH_TOKEN_COMMAND: '', HOLDFAST_PROFILE: 'none' };
    this.#line = line;
    this.#options = { shell: true, env, stdio: ['ignore', 'pipe', 'ignore'] };
    const limits = { timeout: RUN_MS_MAX, maxBuffer: OUTPUT_BYTES_MAX };
    const run = spawnSync(line, { ...this.#options, ...limits, killSignal: 'SIGKILL' });
    this.#accept({ ...run, stdout: `${run.stdout ?? ''}` });
    if (this.fault === '') return;
    throw new OptionError(option, `the command ${this.fault}; run it by hand to see why`);
  }

  /** The newest token. It never rejects: while the command fails, its last token stays in use. */
  async current(): Promise<string> {
    if (Date.now() < this.#reuseUntilMs) return this.#token;
    this.#running ??= runInBackground(this.#line, this.#options).then((run) => {
      this.#running = undefined;
      this.#accept(run);
    });
    const patience = new AbortController();
    const waitMs = leftMsOf(this.#token) <= PATIENCE_MS ? RUN_MS_MAX : PATIENCE_MS;
    await Promise.race([this.#running, delay(waitMs, null, { signal: patience.signal })]);
    patience.abort();
    return this.#token;
  }

  #accept(run: CommandResult): void {
    this.fault = faultOf(run);
    if (this.fault === '') this.#token = run.stdout.trim();
    const shareMs = (this.fault === '' && leftMsOf(this.#token) / 4) || 0;
    this.#reuseUntilMs = Date.now() + Math.min(Math.max(shareMs, REUSE_MS_MIN), REUSE_MS_MAX);
  }
}
