/** A round that loses its leader keeps the cause, the probe's reading and the nodes' logs. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import {
  type Cause,
  CLOSED_CONNECTION,
  type LeaderLoss,
  type LostRound,
  type Standing,
} from '../../../loadtest/cluster/leader-loss.js';
import { LeaderWatch } from '../../../loadtest/cluster/leader-watch.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { compiledFile, projectFile } from '../../repo/paths.js';
import { servedReplica } from './served-replica.js';

const REFUSED = 'it answered NOT_LEADER';
const LOST = { status: 69, message: /^node 1 led and was lost under load/ };
const READING = {
  stalled_ms: 9,
  longest_stall_ms: 9,
  stolen_percent: 0,
  crc32_mib_per_second: 900,
};

function node(nodeId: number, role: Standing['role'], term: number, counters = {}): Standing {
  return { nodeId, role, term, counters: { slow_hand_overs: 1, ...counters } };
}

const LEADER = node(1, 'leader', 1);
const STEADY = [LEADER, node(2, 'follower', 1)];
const ELECTED = [node(1, 'follower', 2), node(2, 'leader', 2)];

/** Runs `work` while two made-up nodes change from STEADY to `after`. */
function round(
  t: Test,
  after: readonly Standing[],
  work: (watch: LeaderWatch) => Promise<unknown>,
  runningIds = [1, 2],
) {
  const directory = t.testdir();
  let statuses: readonly Standing[] = STEADY;
  const cluster = { nodeIds: [1, 2], runningIds, output: (id: number) => `log of ${id}` };
  const watch = new LeaderWatch({ cluster, statuses: async () => statuses }, directory);
  watch.probe = { read: async () => READING };
  const end = watch.whileLed(() => {
    statuses = after;
    return work(watch);
  });
  const saved = () =>
    readdirSync(directory).map((name) => {
      const read = (file: string) => readFileSync(path.join(directory, name, file), 'utf8');
      const { cause, sign, probe } = JSON.parse(read('loss.json')) as LeaderLoss;
      return { cause, sign, probe, logs: [read('node-1.log'), read('node-2.log')] };
    });
  return { end, saved };
}

function evidence(cause: Cause, sign: string): object[] {
  return [{ cause, sign, probe: READING, logs: ['log of 1', 'log of 2'] }];
}

const LOSSES: [string, Cause, after: Standing[], sign: string, runningIds?: number[]][] = [
  ['has a successor', 'election', ELECTED, CLOSED_CONNECTION],
  ['has stepped down', 'election', [node(1, 'follower', 1)], REFUSED],
  ['is silent, and has a rival', 'election', [node(2, 'candidate', 2)], REFUSED],
  ['is elected again', 'election', [node(1, 'leader', 2)], REFUSED],
  ['left a slow disk', 'transfer', [node(1, 'follower', 2, { slow_hand_overs: 2 })], REFUSED],
  ['is leaving a low disk', 'transfer', [node(1, 'leader', 1, { low_hand_overs: 1 })], REFUSED],
  ['has ended', 'crash', [node(2, 'leader', 2)], CLOSED_CONNECTION, [2]],
  ['hangs up, and still leads', 'closed connection', STEADY, CLOSED_CONNECTION],
  ['refuses, and still leads', 'unknown', STEADY, REFUSED],
];
for (const [what, cause, after, sign, runningIds] of LOSSES) {
  t.test(`a load reports a leader that ${what}: ${cause}`, async (t) => {
    const report = (watch: LeaderWatch) => new Promise(() => watch.onLost(LEADER, sign));
    const { end, saved } = round(t, after, report, runningIds);
    await t.rejects(end, LOST);
    t.strictSame(saved(), evidence(cause, sign));
  });
}

const fail = () => Promise.reject(new Error('no node says that it leads'));

t.test('a round that fails after an election has lost its leader', async (t) => {
  const { end, saved } = round(t, ELECTED, fail);
  await t.rejects(end, LOST);
  t.strictSame(saved(), evidence('election', 'no node says that it leads'));
});

t.test('a round that fails under its leader keeps its own error', async (t) => {
  const { end, saved } = round(t, STEADY, fail);
  await t.rejects(end, { message: /^no node says that it leads$/ });
  t.strictSame(saved(), []);
});

t.test('a load that fails over keeps its result, and the evidence', async (t) => {
  const { end, saved } = round(t, ELECTED, async () => 'result');
  t.equal(await end, 'result');
  t.strictSame(saved(), evidence('election', 'the load went on without it'));
});

t.test('an election that the profile has caused is no loss', async (t) => {
  const { end, saved } = round(t, ELECTED, async (watch) => {
    watch.expectsElections = true;
  });
  await end;
  t.strictSame(saved(), []);
});

t.test('the command writes the loss and its probe in place of a report', async (t) => {
  const replica = await servedReplica();
  t.teardown(() => replica.close());
  const flags = '--profile open-loop --rate 10 --duration 60 --warm-up 0 --json -'.split(' ');
  const words = [compiledFile('loadtest/main.ts'), ...flags];
  const child = spawn(process.execPath, [...words, '--endpoints', `127.0.0.1:${replica.port}`]);
  t.teardown(() => child.kill());
  const ended = once(child, 'close');
  let [said, json] = ['', ''];
  child.stderr.on('data', (text: Buffer) => {
    said += text.toString();
  });
  child.stdout.on('data', (text: Buffer) => {
    json += text.toString();
  });
  await waitFor('the load to run', () => / ops\/s/.test(said) || child.exitCode !== null);
  replica.hangUp();
  t.equal((await ended)[0], 69, said);
  const { cause, probe, directory } = (JSON.parse(json) as LostRound).leader_lost;
  t.teardown(() => rmSync(projectFile(directory), { recursive: true }));
  t.equal(cause, 'closed connection');
  t.type(probe?.longest_stall_ms, 'number');
  t.strictSame(readdirSync(projectFile(directory)), ['loss.json'], 'the node has its own log');
});
