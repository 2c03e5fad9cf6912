/** Steps and checks that the tests of backup, restore and unsafe-recover have in common. */

import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { OutcomeCode } from '../../../src/schema/errors.js';
import type { Reply } from '../../../src/wire/client/reply-decoder.js';
import { matchExactly } from '../../repo/match-exactly.js';
import {
  acquireOperation,
  type Grant,
  grantIn,
  releaseOperation,
  renewOperation,
} from '../acceptance/operations.js';
import { sized } from '../acceptance/size.js';
import { runInProcess } from './cli-in-process.js';
import { Cluster } from './cluster.js';
import { LeaderCaller } from './leader-caller.js';
import { reservePorts } from './ports.js';

export const TTL_MS = 3_600_000;
export const AT_ONCE = 250;
export const GRANTS = sized(250, 1_000);
/** Field of a LOCK_BUSY reply: the token of the holder. */
const HOLDER_TOKEN = 0;
const MEMBERS_MAX = 5;
/** Recorded as the members' addresses. Nothing listens there. */
const UNUSED_PORTS = await reservePorts(2 * MEMBERS_MAX);

export function scratch(t: Test): string {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-backup-'));
  t.teardown(() => fs.rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Acquires `count` locks, many at once. */
export async function grantMany(at: LeaderCaller, prefix: string, count: number): Promise<Grant[]> {
  const grants: Grant[] = [];
  for (let from = 0; from < count; from += AT_ONCE) {
    const names = Array.from({ length: AT_ONCE }, (_, i) => `${prefix}/${from + i}`);
    const calls = names.map((name) => at.call(acquireOperation(name, name, TTL_MS)));
    for (const reply of await Promise.all(calls)) grants.push(grantIn(reply));
  }
  return grants;
}

export function greatest(grants: readonly Grant[]): number {
  return Math.max(...grants.map(({ token }) => token));
}

/** `--peers` and `--clients` for members 1 … count; nodes are told their ports when they start. */
export function memberArguments(count: number): string[] {
  const list = (from: number) =>
    Array.from({ length: count }, (_, at) => `${at + 1}=127.0.0.1:${UNUSED_PORTS[from + at]}`).join(
      ',',
    );
  return ['--peers', list(0), '--clients', list(MEMBERS_MAX)];
}

export async function json(...words: string[]) {
  const { status, out, err } = await runInProcess([...words, '--json']);
  if (status !== 0) throw new Error(`${words.join(' ')}: ${status}: ${err}`);
  return JSON.parse(out) as Record<string, unknown>;
}

/** Starts the nodes of a restored directory, each from its own subdirectory. */
export async function startRestored(t: Test, nodes: number, placeOf: (nodeId: number) => string) {
  const cluster = await Cluster.start({
    test: t,
    nodes,
    waitsForLeader: false, // a directory may be another cluster's, whose node follows nobody
    prepareDirectory: (nodeId, directory) => {
      fs.renameSync(placeOf(nodeId), path.join(directory, 'data'));
    },
  });
  await cluster.leader(120_000);
  return cluster;
}

/** Does what `admin open` and `shorten-grace 0` do, without the seconds that the first listens. */
export async function endWait(cluster: Cluster): Promise<void> {
  // A node may be of another restore, and the client keeps to the cluster that answers first.
  const endpoints = [cluster.endpoint(await cluster.leader(120_000))];
  await using client = await connect({ endpoints, ...cluster.credentials, deadlineMs: 60_000 });
  const why = { actor: 'test', reason: 'the holders are stopped', deadlineMs: 60_000 };
  await client.admin.shortenGrace(0, why);
  const { principal } = await client.auth.whoAmI();
  if (principal.startsWith('restore-')) await client.auth.removePrincipal(principal, why);
}

/** Checks what a restored cluster answers to clients of the old one. */
export async function checkRestored(
  t: Test,
  cluster: Cluster,
  old: readonly Grant[],
  above: number,
) {
  const startedMs = performance.now();
  const at = new LeaderCaller(cluster);
  const [first, second] = old as readonly [Grant, Grant];
  const stale = await Promise.all([
    at.call(renewOperation(first.leaseId)),
    at.call(releaseOperation('gone', second.leaseId)),
  ]);
  for (const { code } of stale) t.equal(code, OutcomeCode.StaleLease, 'an old lease id is stale');
  const wait = acquireOperation('before/0', 'before/0', TTL_MS, 60_000);
  const waiting = at.call(wait);
  await endWait(cluster);
  const again: Reply = await waiting;
  t.equal(again.code, OutcomeCode.Ok, 'who waits is granted when it is over');
  const granted = grantIn(again);
  t.not(granted.leaseId, first.leaseId, 'an old request id is a new request');
  const grants = [granted, ...(await grantMany(at, 'after', AT_ONCE))];
  const least = Math.min(...grants.map(({ token }) => token));
  t.ok(least > above, `token ${least} is above ${above}`);
  at.close();
  return { grants, ms: Math.round(performance.now() - startedMs) };
}

export async function checkGrace(t: Test, directory: string): Promise<void> {
  const cluster = await startRestored(t, 1, () => path.join(directory, 'node-1'));
  const at = new LeaderCaller(cluster);
  const busy = await at.call(acquireOperation('try', 'after/try', TTL_MS));
  t.equal(busy.code, OutcomeCode.LockBusy, 'nothing is granted in the grace');
  t.equal(busy.fields[HOLDER_TOKEN], 0, 'and nobody holds it');
  at.close();
  await cluster.close();
}

export async function checkAudit(t: Test, cluster: Cluster, words: RegExp) {
  const end = await runInProcess(['audit', '--json', '--endpoints', cluster.endpointList]);
  const [line = ''] = end.out.split('\n');
  matchExactly(t, JSON.parse(line), {
    type: 'restored',
    actor: 0,
    command: 'restored',
    reason: words,
  });
  const verified = await runInProcess(['verify', '--endpoints', cluster.endpointList]);
  // With a single node, or one down, verify exits with 69 (unproven) and not 1 (fault).
  t.match(verified.out, /\nno fault( in what could be verified)?\n$/, verified.out);
  t.not(verified.status, 1);
}
