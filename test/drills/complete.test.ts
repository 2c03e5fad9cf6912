/**
 * Every drill on real processes: each is complete, fires its alerts, and leaves nothing behind.
 * That each can fail is shown in faults.test.ts and gap.test.ts.
 */

import { readdirSync } from 'node:fs';
import t from 'tap';
import { DRILL_NAMES } from '../../src/ops/drills/names.js';
import { ExitCode } from '../../src/ops/terminal/exit-codes.js';
import { runCli } from '../cluster/harness/cli.js';
import { recordsIn, scratch } from '../cluster/harness/drill-run.js';
import { matchExactly } from '../repo/match-exactly.js';
import { judgeAlerts } from './alerts.js';
import { Scrapes } from './scrapes.js';

for (const name of DRILL_NAMES) {
  t.test(`drill ${name} is complete on a fresh cluster`, async (t) => {
    const { directory, environment } = scratch(t);
    const scrapes = new Scrapes(directory);
    const end = await runCli(t, ['drill', name, '--json'], environment);
    await scrapes.end();
    t.equal(end.status, ExitCode.Ok, end.err);
    const [record] = recordsIn(end.out);
    matchExactly(t, record, {
      drill: name,
      complete: true,
      test: null,
      last_durable_revision: Number,
      state: { log_index: Number, digest: /^[0-9a-f]{32}$/ },
      projection_checkpoint: { cluster_id: /^[0-9a-f]{32}$/, next_revision: Number },
      retry_policy: { words: /same request id/, retries: Number, resends: Number },
      reconciliation: { status: 'reconciled' },
      owner: null,
      service: { before: { success: Number, p99_ms: Number, lag_ms: Number } },
    });
    t.strictSame(record?.reconciliation.faults, []);
    t.strictSame(record?.service.not_back, []);
    t.ok((record?.checks.length ?? 0) >= 9, `${record?.checks.length} checks`);
    t.ok((record?.story.length ?? 0) >= 5, `${record?.story.length} steps`);
    const named = record?.events.filter((event) => event.request_id === record.operation_id);
    t.equal(named?.length, 1, 'the operation of the record is in the audit stream');
    t.same(readdirSync(directory), [], 'nothing is left behind');
    t.match(
      await judgeAlerts(name, scrapes, directory),
      /SUCCESS/,
      'its alerts fire, and no others',
    );
  });
}
