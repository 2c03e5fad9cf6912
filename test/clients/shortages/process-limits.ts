/** Shortages of the client's own process. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { PATIENCE_MS, type Scene } from '../scene.js';
import type { Shortage } from './shortage.js';

const HEAP: Shortage = {
  name: 'a full heap',
  impose: async () => async () => undefined,
  meet: async ({ client }) => void (await client.call('fill_heap')),
  mayCostLease: true,
};

/** The adapter needs a thread for each request, so only the cluster is asked meanwhile. */
const THREADS: Shortage = {
  name: 'no further thread',
  async impose({ scene, client, principal }) {
    const file = path.join(scene.shards.main.directory, principal, 'threads');
    const refusal = client.start('refuse_threads', { until_file: file });
    await waitFor('threads to be refused', () => refusal.items.length > 0, PATIENCE_MS);
    return () => {
      writeFileSync(file, '');
      return refusal.result;
    };
  },
  async meet({ scene, held: { name } }) {
    const deadlineMs = (await scene.lock(name)).holders[0]!.deadlineMs + scene.shortMs / 10;
    await scene.passRenewal();
    await scene.until('a renewal', ({ holders }) => holders[0]!.deadlineMs > deadlineMs, name);
  },
  mayCostLease: true,
};

/** The nodes restart, so the client cannot go on with the connections that it has. */
const FILES: Shortage = {
  name: 'no further open file',
  async impose({ scene, client }) {
    const prlimit = (...words: string[]) =>
      execFileSync('prlimit', [`--pid=${client.pid}`, ...words], { encoding: 'utf8' }).trim();
    const before = prlimit('--nofile', '--output=SOFT', '--noheadings');
    prlimit('--nofile=3:');
    const shard = scene.shards.at(await scene.direct.shardOf(`${scene.prefix}{shortage}/`));
    await shard.kill(1);
    await shard.restart(1);
    return async () => prlimit(`--nofile=${before}:`);
  },
  async meet(run) {
    await Promise.all(Array.from({ length: 1_200 }, () => run.tryOnce()));
  },
  mayCostLease: true,
};

/** A skipping clock opens a file for each reading. */
export function processShortages({ subject: { features }, isRealTime }: Scene): Shortage[] {
  return [
    ...(features.includes('full_heap') ? [HEAP] : []),
    ...(features.includes('thread_limit') ? [THREADS] : []),
    ...(isRealTime ? [FILES] : []),
  ];
}
