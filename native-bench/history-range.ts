/**
 * Times a history query of ten minutes on two real nodes, of which one has ten times the history of
 * the other. Both have the default settings, and clocks that skip a minute after each burst.
 *
 *     node src/tools/exec.mjs native-bench/history-range.ts [--minutes 30] [--locks 5000]
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { type Client, connect } from '../src/client/index.js';
import { Prng } from '../src/collections/prng.js';
import { Cluster } from '../test/cluster/harness/cluster.js';
import { TestClock } from '../test/cluster/harness/test-clock.js';
import { compiledFile } from '../test/repo/paths.js';

const MINUTE_MS = 60_000;
const RANGE_MINUTES = 10;
const CALLERS = 250;
const ROUNDS = 31;
const RATIO_MAX = 2;
const TERMS = { ttlMs: 86_400_000, deadlineMs: 60_000 };

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '30' },
    locks: { type: 'string', default: '5000' },
  },
});
const scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-history-'));

interface Past {
  readonly cluster: Cluster;
  readonly client: Client;
  /** When each minute began, by the node's clock. */
  readonly startsMs: readonly number[];
}

async function burst(client: Client): Promise<void> {
  const work = async (caller: number): Promise<void> => {
    for (let at = caller; at < Number(values.locks); at += CALLERS) {
      await (await client.acquire(`load/${at}`, TERMS)).release();
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, (_, caller) => work(caller)));
}

/** The lock `jobs/nightly` is held once in each minute. */
async function makePast(minutes: number): Promise<Past> {
  const [clock, file] = [new TestClock(true), path.join(scratch, `shift-${minutes}`)];
  const shift = (ms: number): void => {
    fs.writeFileSync(`${file}.new`, `${ms}`);
    fs.renameSync(`${file}.new`, file);
  };
  // The past ends before the present, so that no query is about the future.
  const shiftAt = (minute: number): number => (minute - minutes) * MINUTE_MS;
  shift(shiftAt(0));
  const shifted = pathToFileURL(compiledFile('test/cluster/harness/shifted-clock.ts'));
  const cluster = await Cluster.start({
    nodes: 1,
    hasSourceMaps: false,
    nodeFlags: [...clock.nodeFlags, `--import=${shifted.href}`],
    nodeEnvironment: () => ({ ...clock.environment, TEST_CLOCK_FILE: file }),
  });
  const client = await connect({ endpoints: cluster.endpoints });
  const startsMs: number[] = [];
  for (let minute = 0; minute < minutes; minute += 1) {
    startsMs.push(Date.now() + shiftAt(minute));
    await client.withLock('jobs/nightly', TERMS, () => burst(client));
    shift(shiftAt(minute + 1));
    await clock.pass(MINUTE_MS);
  }
  return { cluster, client, startsMs };
}

async function timeQuery({ client, startsMs }: Past, random: Prng): Promise<number> {
  const first = random.below(startsMs.length - RANGE_MINUTES);
  const range = { since: startsMs[first]!, until: startsMs[first + RANGE_MINUTES]! - 1_000 };
  const startMs = performance.now();
  const { spans, gaps } = await client.history({ name: 'jobs/nightly', ...range });
  if (spans.length !== RANGE_MINUTES || gaps.length > 0) throw new Error('the answer is wrong');
  return performance.now() - startMs;
}

const pasts = [await makePast(Number(values.minutes)), await makePast(10 * Number(values.minutes))];
const random = new Prng(1);
const times: number[][] = [[], []];
for (let round = 0; round < ROUNDS; round += 1) {
  for (const [at, past] of pasts.entries()) times[at]!.push(await timeQuery(past, random));
}
const [short = 0, long = 0] = times.map((all) => all.sort((a, b) => a - b)[ROUNDS >> 1]!);
for (const [at, { startsMs, client, cluster }] of pasts.entries()) {
  const [median, most] = [times[at]![ROUNDS >> 1]!, times[at]!.at(-1)!].map(Math.round);
  console.log(`${startsMs.length} minutes of history: median ${median} ms, most ${most} ms`);
  await client.close();
  await cluster.close();
}
fs.rmSync(scratch, { recursive: true });
console.log(`ratio ${(long / short).toFixed(2)}`);
process.exitCode = long / short <= RATIO_MAX ? 0 : 1;
