/**
 * `drill --canary`: repeats the paused-owner drill on a live cluster. It takes locks only under the
 * reserved prefix, releases them all, and pauses only its own child process.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { CleanupStack } from '../../server/cleanup-stack.js';
import { withClient } from '../cluster/client-holder.js';
import type { ClusterOptions } from '../cluster/cluster-options.js';
import { parseEndpoint } from '../terminal/flag-values.js';
import type { RecoveryRecord } from './record.js';
import { runScenario } from './run-scenario.js';
import { pausedOwner, playPausedOwner } from './scenarios/paused-owner.js';
import type { TestMode } from './test-mode.js';

const NAME = 'canary';

/** Runs the canary once. Rejects if the cluster cannot be reached. */
export async function runCanary(
  options: ClusterOptions,
  test: TestMode,
  cleanup: CleanupStack,
): Promise<RecoveryRecord> {
  const members = await withClient(options, 'leader', (client) => client.members());
  const endpoints = members.map(({ address }) => parseEndpoint('members', address));
  const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-canary-'));
  const own = new CleanupStack();
  own.add(() => rmSync(directory, { recursive: true, force: true }));
  cleanup.add(() => own.runAll());
  const drill = { ...pausedOwner, name: NAME };
  const scenarioRun = {
    drill,
    endpoints,
    directory,
    isKept: false,
    isOwn: false,
    test,
    cleanup: own,
  };
  try {
    return await runScenario({ ...scenarioRun, credentials: options.credentials }, playPausedOwner);
  } finally {
    own.runAll();
  }
}

/**
 * Starts a run now and then every `everyMs`, until the signal aborts.
 *
 * @param play performs and reports one run, and resolves with false if it failed.
 */
export async function repeatCanary(
  everyMs: number,
  signal: AbortSignal,
  play: () => Promise<boolean>,
): Promise<{ readonly runs: number; readonly failed: number }> {
  let runs = 0;
  let failed = 0;
  while (!signal.aborted) {
    const begunMs = performance.now();
    runs += 1;
    if (!(await play())) failed += 1;
    const restMs = Math.max(0, everyMs - (performance.now() - begunMs));
    await delay(restMs, undefined, { signal }).catch(() => undefined); // An abort ends the loop.
  }
  return { runs, failed };
}
