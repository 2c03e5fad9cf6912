/** The output and the flags of `holdfast drill`, in runs that have to be complete. */

import { readdirSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { ExitCode } from '../../src/ops/terminal/exit-codes.js';
import { Cli, runCli } from '../cluster/harness/cli.js';
import { Cluster } from '../cluster/harness/cluster.js';
import { recordsIn, scratch } from '../cluster/harness/drill-run.js';
import { waitFor } from '../cluster/harness/wait-for.js';

t.test(
  'a drill prints a readable timeline; --keep leaves data and logs, and says where',
  async (t) => {
    const { directory, environment } = scratch(t);
    const { status, out, err } = await runCli(t, ['drill', 'paused-owner', '--keep'], environment);
    t.equal(status, ExitCode.Ok, err);
    t.match(out, /^paused-owner: an old owner resumes after a long pause\n/);
    t.match(out, /revision \d+ +token \d+ +A holds the lock/);
    t.match(out, /the guard refuses A: STALE_TOKEN, \d+ was shown, \d+ was seen/);
    t.match(out, /ended: expired, for principal 1, by time/);
    t.match(out, /last durable revision +\d+/);
    t.match(out, /\ncomplete, in [\d.]+ s\n$/);
    const [name = ''] = readdirSync(directory);
    t.ok(out.includes(`kept in ${path.join(directory, name)}\n`), out);
    t.equal(readdirSync(path.join(directory, name, 'logs')).length, 5);
  },
);

t.test('the canary plays again and again, until a signal', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 3 });
  const endpoints = { HOLDFAST_ENDPOINTS: cluster.endpointList };
  const words = ['drill', '--canary', '--every', '1s', '--json'];
  const cli = new Cli(t, words, { ...endpoints, ...scratch(t).environment });
  await waitFor('a record', () => cli.out.includes('\n'), 60_000);
  cli.signal('SIGTERM');
  const end = await cli.ended;
  t.equal(end.status, ExitCode.Ok, end.err);
  t.match(end.err, /"remark":"\d+ runs, 0 failed"/);
  t.ok(recordsIn(end.out).every(({ complete }) => complete));
});
