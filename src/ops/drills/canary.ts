/**
 * `drill --canary`: repeats the paused-owner drill on a live cluster. It takes locks only under the
 * reserved prefix, releases them all, and pauses only its own child process.
 */

import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { TIMER_MS_MAX } from '../../client/bounds.js';
import type { Client } from '../../client/client.js';
import { CleanupStack } from '../../server/cleanup-stack.js';
import { withClient } from '../cluster/client-holder.js';
import type { ClusterOptions } from '../cluster/cluster-options.js';
import { parseEndpoint } from '../terminal/flag-values.js';
import { OptionError } from '../terminal/option-error.js';
import type { RecoveryRecord } from './record.js';
import { RESERVED_PREFIX, runScenario } from './run-scenario.js';
import { pausedOwner, playPausedOwner } from './scenarios/paused-owner.js';
import type { TestMode } from './test-mode.js';

const NAME = 'canary';

/** Enough to find a slot of a shard that owns a hundredth of them. */
const TAGS_TRIED_MAX = 2_000;

/**
 * A run compares its locks with one audit stream, so with shards a tag keeps them all in one.
 * That is the shard `wanted`, or else the one that a random tag falls to.
 */
async function place(
  client: Client,
  wanted: string | undefined,
): Promise<{ id?: string; shard?: string; members: Awaited<ReturnType<Client['members']>> }> {
  if ((await client.shards()).length <= 1) return { members: await client.members() };
  for (let tried = 0; tried < TAGS_TRIED_MAX; tried += 1) {
    const id = `{${randomBytes(4).toString('hex')}}`;
    const shard = await client.shardOf(`${RESERVED_PREFIX}${NAME}/${id}`);
    if (shard === (wanted ?? shard))
      return { id, shard, members: await client.shard(shard).members() };
  }
  throw new OptionError('--shard', `${wanted} owns too few of the names under ${RESERVED_PREFIX}`);
}

/** Runs the canary once. Rejects if the cluster cannot be reached. */
export async function runCanary(
  options: ClusterOptions,
  test: TestMode,
  cleanup: CleanupStack,
): Promise<RecoveryRecord> {
  const whole = { ...options, shard: undefined };
  const { id, shard, members } = await withClient(whole, 'leader', (client) =>
    place(client, options.shard),
  );
  const endpoints = members.map(({ address }) => parseEndpoint('members', address));
  const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-canary-'));
  const own = new CleanupStack();
  own.add(() => rmSync(directory, { recursive: true, force: true }));
  cleanup.add(() => own.runAll());
  const drill = { ...pausedOwner, name: NAME };
  const scenarioRun = {
    id,
    drill,
    endpoints,
    directory,
    isKept: false,
    isOwn: false,
    test,
    cleanup: own,
  };
  try {
    const { credentials } = options;
    const record = await runScenario({ ...scenarioRun, credentials }, playPausedOwner);
    if (shard === undefined) return record;
    const lines = [`shard ${shard}`, ...record.lines];
    return { ...record, json: { ...record.json, shard }, lines };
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
    // A timer of more than 24.8 days would fire at once, so a long pause has several.
    let restMs = Math.max(0, everyMs - (performance.now() - begunMs));
    do {
      const partMs = Math.min(restMs, TIMER_MS_MAX);
      await delay(partMs, undefined, { signal }).catch(() => undefined); // An abort ends the loop.
      restMs -= partMs;
    } while (restMs > 0 && !signal.aborted);
  }
  return { runs, failed };
}
