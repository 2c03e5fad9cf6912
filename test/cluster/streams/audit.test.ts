/**
 * The audit stream over real nodes: every committed event, over kills, compaction and restarts,
 * while the consumer that delivers it is killed too.
 */

import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { defaultSettings } from '../../../src/schema/settings.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { compiledFile } from '../../repo/paths.js';
import { acquireOperation, grantIn } from '../acceptance/operations.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { Cluster } from '../harness/cluster.js';
import { compact, NO_LOG_TAIL } from '../harness/compact.js';
import { LeaderCaller } from '../harness/leader-caller.js';
import { type Change, differences, LogWitness } from '../harness/log-witness.js';
import { outOfSequence, withoutJumps } from '../harness/revision-gaps.js';
import { waitFor } from '../harness/wait-for.js';

const TTL_MS = 3_600_000;

interface Event extends Change {
  readonly id: string;
  readonly request_id: string | null;
}

function eventsIn(text: string): Event[] {
  return text
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line) as Event);
}

t.test(
  'every committed event is delivered, whoever was killed, and can be read again',
  async (t) => {
    const cluster = await Cluster.start({ test: t, nodes: 3, nodeArguments: () => NO_LOG_TAIL });
    const witness = new LogWitness(cluster, defaultSettings());
    const endpoints = cluster.endpointList;
    const cli = compiledFile('src/cli/main.ts');
    const directory = t.testdir({});
    const [file, checkpoint] = [
      path.join(directory, 'out.jsonl'),
      path.join(directory, 'checkpoint'),
    ];
    const metrics = path.join(directory, 'audit.prom');
    const send = ['audit', 'send', '--to', file, '--checkpoint', checkpoint, '--timeout', '60s'];
    send.push('--metrics', metrics);
    const consumer = () => {
      const child = spawn(process.execPath, [cli, ...send, '--endpoints', endpoints], {
        stdio: 'ignore',
      });
      t.teardown(() => child.kill('SIGKILL'));
      return child;
    };
    const names: string[] = [];
    const work = async (count: number) => {
      const caller = new LeaderCaller(cluster);
      for (let at = 0; at < count; at += 1) {
        const name = `audit/${names.length + 1}`;
        grantIn(await caller.call(acquireOperation(name, name, TTL_MS)));
        names.push(name);
      }
      caller.close();
    };
    const delivered = (): Event[] =>
      fs.existsSync(file) ? eventsIn(fs.readFileSync(file, 'utf8')) : [];
    const deliveredAtLeast = (count: number) =>
      waitFor(`${count} events to be delivered`, async () =>
        withoutJumps(delivered()).length >= count ? true : null,
      );

    let child = consumer();
    await work(30);
    await deliveredAtLeast(15);
    child.kill('SIGKILL');
    await work(30);
    await compact(cluster);
    // The consumer is away; its place is in nobody's memory after this.
    await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)));
    await Promise.all(cluster.nodeIds.map((nodeId) => cluster.restart(nodeId)));
    const leader = await cluster.leader();
    child = consumer();
    await work(10);
    // It starts from a snapshot, and has in memory only what came after it.
    await compact(cluster, [leader]);
    await cluster.kill(leader);
    await work(10);
    await cluster.restart(leader);
    await cluster.settled();
    await work(10);
    await cluster.settled();
    await deliveredAtLeast(names.length);
    await waitFor('the metrics to say so', () => {
      return /^holdfast_audit_lag_revisions 0$/m.test(fs.readFileSync(metrics, 'utf8'));
    });
    child.kill('SIGTERM');
    const rows = delivered();
    t.same(outOfSequence(rows), [], 'each once, in order, none missing');
    t.same(
      withoutJumps(rows).map((row) => [row.name, row.request_id]),
      names.map((name) => [name, name]),
    );

    for (const nodeId of cluster.nodeIds) {
      const { out } = await runInProcess(['audit', '--json'], cluster.endpoint(nodeId));
      t.same(eventsIn(out), rows, `node ${nodeId} tells the same, from its own disk`);
    }
    const { counters, appliedIndex } = await cluster.status(leader);
    t.ok(
      (counters['oldest_revision'] ?? 0) > (rows[50]?.revision ?? 0),
      'the oldest events were in no memory',
    );
    t.equal(counters['oldest_audited_revision'], 1, 'nothing was cut');
    const changes = await witness.changesUpTo(appliedIndex);
    t.same(differences(rows, changes), [], 'another reader finds just these in the logs');
    matchExactly(
      t,
      differences(rows.slice(0, -1), changes),
      [/distinct ids/, /^delivered undefined, the log has/],
      'and would miss one',
    );
  },
);
