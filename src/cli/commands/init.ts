/** `holdfast init`: has the node that runs on a data directory create its cluster, once. */
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { hexOf } from '../../collections/bytes.js';
import type { CommandInput, CommandSpec, Output } from '../../ops/terminal/command.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import { DIR, defaulted, optional, TIME } from '../../ops/terminal/flag-rows.js';
import { untilStopped } from '../../ops/terminal/shutdown.js';
import {
  isInitRequested,
  readInitAnswer,
  removeInitRequest,
  writeInitRequest,
} from '../../server/bootstrap/init-request.js';
import { misplacedDataIn } from '../../server/bootstrap/misplaced-data.js';
import { type Identity, readIdentity, statePath } from '../../storage/scrub/state-check.js';
import { withVariable } from '../encryption-flags.js';
import { CONFIG_FLAG } from '../serve/flags.js';

const POLL_MS = 100;
const TIMEOUT = defaulted('timeout', TIME, '1m', 'how long to wait for all members');
const ADVICE = 'Run this on a member’s machine, as the node’s user or as root';

function identityIn(directory: string): Identity | null {
  return existsSync(statePath(directory)) ? readIdentity(directory) : null;
}

function request(directory: string): void {
  try {
    if (!isInitRequested(directory)) writeInitRequest(directory);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    // Another `init` was faster.
    if (code === 'EEXIST') return;
    throw new CliError('FOLDER_UNUSABLE', `cannot write to ${directory} (${code}). ${ADVICE}`);
  }
}

/** The request is withdrawn at the end, so that it cannot create a cluster later. */
async function initialize(directory: string, timeoutMs: number, output: Output): Promise<void> {
  const stop = untilStopped();
  const deadline = performance.now() + timeoutMs;
  let isRequested = false;
  let waitsFor = '';
  try {
    do {
      const identity = identityIn(directory);
      if (identity?.bootstrapRecord) {
        const cluster = hexOf(identity.bootstrapRecord.clusterId);
        const line = `cluster ${cluster} ${isRequested ? 'is created' : 'exists already'}`;
        return output.result({ cluster_id: cluster, created: isRequested }, [line]);
      }
      if (identity?.state) {
        request(directory);
        isRequested = true;
        const answer = readInitAnswer(directory);
        if (answer !== '' && answer !== waitsFor) output.note(answer);
        waitsFor = answer || waitsFor;
      }
      await delay(POLL_MS);
    } while (performance.now() < deadline && !stop.aborted);
  } finally {
    if (isRequested) removeInitRequest(directory);
  }
  const why =
    waitsFor || `no node is running on ${directory}; if it exited, see its log. ${ADVICE}`;
  throw new CliError('NOT_BOOTSTRAPPED', `${why}. It is safe to run this again`);
}

async function run(input: CommandInput): Promise<number> {
  const timeoutMs = TIMEOUT.read(input);
  const { findDataDirectory, reportProblems } = await import('../serve/configuration.js');
  const directory = await findDataDirectory(input, process.env);
  if (typeof directory !== 'string') return reportProblems(directory, input.output);
  const misplaced = misplacedDataIn(directory);
  if (misplaced !== '') throw new CliError('FOLDER_UNUSABLE', misplaced);
  await initialize(directory, timeoutMs, input.output);
  return ExitCode.Ok;
}

export const initCommand: CommandSpec = {
  path: ['init'],
  summary: 'create a new cluster from nodes that are waiting for it',
  details:
    'Run it once, beside any one node, after starting all of them. It needs no credentials, only ' +
    'write access to that node’s data directory, and changes nothing if the cluster exists. Keep ' +
    'it out of start scripts: after a loss of all data it would create a cluster whose fencing ' +
    'tokens start again, where `holdfast restore` is needed.',
  arguments: [],
  options: [
    withVariable(CONFIG_FLAG),
    withVariable(optional('data', DIR, 'the node’s data directory')),
    TIMEOUT,
  ],
  examples: [
    { args: 'init --config /etc/holdfast/holdfast.yaml', description: 'on one of the machines' },
  ],
  run,
};
