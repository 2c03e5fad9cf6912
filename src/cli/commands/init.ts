/** `holdfast init`: has the node that runs on a data directory create its cluster, once. */

import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { hexOf } from '../../collections/bytes.js';
import { type NewToken, newToken } from '../../net/bearer-token.js';
import type { CommandInput, CommandSpec, Output } from '../../ops/terminal/command.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import { DIR, defaulted, optional, TIME, toggle } from '../../ops/terminal/flag-rows.js';
import { untilStopped } from '../../ops/terminal/shutdown.js';
import {
  isInitRequested,
  readInitAnswer,
  removeInitRequest,
  writeInitRequest,
} from '../../server/bootstrap/init-request.js';
import { misplacedDataIn } from '../../server/bootstrap/misplaced-data.js';
import {
  ACCEPTED,
  FIRST_PRINCIPAL,
  readFirstToken,
  removeFirstToken,
  writeFirstToken,
} from '../../server/security/first-token.js';
import { readSecurityRecord, SecurityRefused } from '../../server/security/security-record.js';
import { type Identity, readIdentity, statePath } from '../../storage/scrub/state-check.js';
import { withVariable } from '../encryption-flags.js';
import { CONFIG_FLAG } from '../serve/flags.js';

const POLL_MS = 100;
const TIMEOUT = defaulted('timeout', TIME, '1m', 'how long to wait for all members');
const ADVICE = 'Run this on a member’s machine, as the node’s user or as root';

function identityIn(directory: string): Identity | null {
  return existsSync(statePath(directory)) ? readIdentity(directory) : null;
}

function requiresAuth(directory: string): boolean {
  try {
    return readSecurityRecord(directory).wasAuthRequired === true;
  } catch (error) {
    throw error instanceof SecurityRefused ? new CliError('FOLDER_UNUSABLE', error.message) : error;
  }
}

function write(directory: string, work: () => void): void {
  try {
    work();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    // Another `init` was faster.
    if (code === 'EEXIST') return;
    throw new CliError('FOLDER_UNUSABLE', `cannot write to ${directory} (${code}). ${ADVICE}`);
  }
}

class Initialization {
  /** What the node waits for; '' if it has not said. */
  waitsFor = '';
  private isRequested = false;
  private isOffered = false;
  /** Null while authentication is neither asked for nor required by the node. */
  private token: NewToken | null = null;

  constructor(
    private readonly directory: string,
    private readonly wantsAuth: boolean,
    private readonly output: Output,
  ) {}

  /** Returns true once the result is printed. */
  poll(): boolean {
    const { directory } = this;
    const identity = identityIn(directory);
    if (!identity?.state) return false;
    // Read after the identity: a node records that it requires auth before it bootstraps.
    if (this.wantsAuth || requiresAuth(directory)) this.token ??= newToken();
    const isSecured = this.token === null || this.offer(this.token);
    if (identity.bootstrapRecord) {
      if (isSecured) this.print(hexOf(identity.bootstrapRecord.clusterId));
      this.waitsFor =
        'the cluster exists, but has not added the token: all members must be running, ' +
        'and have certificates if this node requires TLS';
      return isSecured;
    }
    if (!isInitRequested(directory)) write(directory, () => writeInitRequest(directory));
    this.isRequested = true;
    const answer = readInitAnswer(directory);
    if (answer !== '' && answer !== this.waitsFor) this.output.note(answer);
    this.waitsFor = answer || this.waitsFor;
    return false;
  }

  /** A request must not create a cluster, or add a token, after the command has ended. */
  withdraw(): void {
    if (this.isRequested) removeInitRequest(this.directory);
    if (this.isOffered) removeFirstToken(this.directory);
  }

  /** Returns true once the cluster has the token. */
  private offer({ hash }: NewToken): boolean {
    const { directory } = this;
    if (!this.isOffered) write(directory, () => writeFirstToken(directory, hash));
    const found = readFirstToken(directory);
    this.isOffered = found?.hash === hexOf(hash);
    const answer = found && this.isOffered ? found.answer : 'another init --auth has taken over';
    if (answer === '' || answer === ACCEPTED) return answer === ACCEPTED;
    throw new CliError('NOT_SECURED', answer);
  }

  private print(cluster: string): void {
    const { output, token, isRequested: created } = this;
    const line = `cluster ${cluster} ${created ? 'is created' : 'exists already'}`;
    const secret = token && { principal: FIRST_PRINCIPAL, token: token.token, token_id: token.id };
    output.result({ cluster_id: cluster, created, ...secret }, [token?.token ?? line]);
    if (token === null || output.isJson) return;
    const owner = `the administrator ${FIRST_PRINCIPAL}`;
    output.note(`${line}; authentication is now on`);
    output.note(`a new token of ${owner} went to standard output; keep it, as it is shown once`);
  }
}

async function initialize(
  directory: string,
  timeoutMs: number,
  input: CommandInput,
): Promise<void> {
  const stop = untilStopped();
  const deadline = performance.now() + timeoutMs;
  const work = new Initialization(directory, input.flag('auth'), input.output);
  try {
    do {
      if (work.poll()) return;
      await delay(POLL_MS);
    } while (performance.now() < deadline && !stop.aborted);
  } finally {
    work.withdraw();
  }
  const why =
    work.waitsFor || `no node is running on ${directory}; if it exited, see its log. ${ADVICE}`;
  throw new CliError('NOT_BOOTSTRAPPED', `${why}. It is safe to run this again`);
}

async function run(input: CommandInput): Promise<number> {
  const timeoutMs = TIMEOUT.read(input);
  const { findDataDirectory, reportProblems } = await import('../serve/configuration.js');
  const directory = await findDataDirectory(input, process.env);
  if (typeof directory !== 'string') return reportProblems(directory, input.output);
  const misplaced = misplacedDataIn(directory);
  if (misplaced !== '') throw new CliError('FOLDER_UNUSABLE', misplaced);
  await initialize(directory, timeoutMs, input);
  return ExitCode.Ok;
}

export const initCommand: CommandSpec = {
  path: ['init'],
  scope: 'local',
  summary: 'create a new cluster from nodes that are waiting for it',
  details:
    'Run it once, beside any one node, after starting all of them. It needs no credentials, only ' +
    'write access to that node’s data directory, and changes nothing if the cluster exists. Keep ' +
    'it out of start scripts: after a loss of all data it would create a cluster that knows ' +
    'none of the running leases, where `holdfast restore` is needed. --auth is implied if the ' +
    'node requires authentication, as it does beyond loopback. Standard output then has the ' +
    'token and nothing else. That also serves an existing cluster that admits nobody yet, and ' +
    'fails if authentication is on already.',
  arguments: [],
  options: [
    withVariable(CONFIG_FLAG),
    withVariable(optional('data', DIR, 'the node’s data directory')),
    toggle('auth', 'turn authentication on from the start, and print the token of the admin root'),
    TIMEOUT,
  ],
  examples: [
    { args: 'init --config /etc/holdfast/holdfast.yaml', description: 'on one of the machines' },
    { args: 'init --auth --data /var/lib/holdfast', description: 'authentication on loopback too' },
  ],
  run,
};
