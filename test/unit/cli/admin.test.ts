/** `holdfast admin`: command lines that are refused before anything is asked; events in words. */

import t from 'tap';
import { releasedLines } from '../../../src/cli/commands/admin.js';
import { inventoryLines } from '../../../src/cli/commands/admin-ls.js';
import { COMMANDS } from '../../../src/cli/commands/table.js';
import { Program } from '../../../src/cli/program.js';
import { auditLine } from '../../../src/ops/audit-export/line.js';
import { formatEvent } from '../../../src/ops/terminal/event-text.js';
import { ExitCode } from '../../../src/ops/terminal/exit-codes.js';
import { EVENT_ROW } from '../../../src/schema/rows/event-rows.js';
import { viewJson } from '../../../src/views/row-json.js';
import { grantSlip, patternSlip, valueSlip } from '../../../src/views/rule-slips.js';

async function shown(words: readonly string[]) {
  let [out, err] = ['', ''];
  const program = new Program(COMMANDS, {
    standardOutput: { write: (text) => (out += text) },
    standardError: { write: (text) => (err += text) },
    version: '1.2.3',
  });
  return { status: await program.run(words), out, err };
}

t.test('a missing argument is reported before any node is contacted', async (t) => {
  const why = ['--reason', 'it hangs'];
  const cases: readonly (readonly [readonly string[], RegExp])[] = [
    [['force-release', 'a', ...why], /--token: name the lease: --token N, --lease ID/],
    [['force-release', 'a', '--any', '--token', '4', ...why], /name the lease/],
    [['force-release', 'a', '--lease', '12', ...why], /--lease: give 32 hexadecimal digits/],
    [['force-release', 'a', '--token', '0', ...why], /--token: give a whole number 1 to/],
    [
      ['force-release', 'a', '--token', '4'],
      /--reason: is required; it is recorded in the audit stream/,
    ],
    [['force-release', '--any', ...why], /missing required argument 'NAME'/],
    [['disable', ...why], /NAME: give a lock, or --prefix, and not both/],
    [['enable', 'a', '--prefix', 'a', ...why], /NAME: give a lock, or --prefix, and not both/],
    [['disable', 'a'], /--reason: is required/],
    [['expire-session', 'abc', ...why], /SESSION: give 32 hexadecimal digits/],
    [['expire-session', 'ab'.repeat(16)], /--reason: is required/],
    [['ls'], /missing required argument 'KIND'/],
    [['ls', 'toString'], /KIND: give sessions, waits, connections or watches, not 'toString'/],
  ];
  for (const [words, message] of cases) {
    const { status, out, err } = await shown(['admin', ...words]);
    t.equal(status, ExitCode.Usage, words.join(' '));
    t.match(err, message);
    t.equal(out, '');
  }
  const help = await shown(['admin', 'force-release', '--help']);
  t.match(help.out, /barrier token[\s\S]*holdfast admin force-release jobs\/nightly --token 41/);
  t.match((await shown(['admin', '--help'])).out, /force-release[\s\S]*expire-session/);
});

t.test('a reader’s name or prefix that looks like a pattern is refused', async (t) => {
  for (const line of ['ls jobs/*', 'watch jobs/', 'watch --prefix jobs/*', 'audit --prefix *']) {
    const { status, err } = await shown(line.split(' '));
    t.equal(status, ExitCode.Usage, line);
    t.match(err, /prefix.*add --literal/);
  }
});

t.test('a prefix of a rule is neither dropped nor taken from a slip', async (t) => {
  for (const command of ['admin disable', 'auth role grant r lock', 'auth add r']) {
    const run = (...words: string[]) => shown([...command.split(' '), '--reason=r', ...words]);
    t.match((await run('--prefix', 'p/', '--prefix', 'q/')).err, /given twice/, command);
    t.match((await run('--prefix', '--json')).err, /is missing its value/, command);
  }
  for (const prefix of ['jobs/ ', ' jobs/', 'jobs/%']) {
    t.match(patternSlip({ prefix })?.message, /matches only names that have that/);
    t.match(grantSlip(['lock'], prefix)?.message, /matches only names that have that/);
  }
  t.match(valueSlip([{ claim: '', value: 'spiffe://', byPrefix: true }])?.message, /every host/);
});

t.test('the inventory is a table for people, and nothing when it is empty', async (t) => {
  const session = { session_id: 'ab', ttl_ms: 60_000, expires_in_ms: 250, has_leases: true };
  t.same(inventoryLines('sessions', [{ ...session, metadata: null }]), [
    'session  ttl  ends in  holds  metadata',
    'ab       1m   250ms    yes    -',
  ]);
  const caller = { node: 2, connection: 7, address: '::1', client_name: 'w' };
  const watch = { ...caller, name: 'jobs/', is_prefix: true, next_revision: 9, blocked: false };
  t.match(
    inventoryLines('watches', [watch])[1],
    /^2 +7 +::1 +w +names that start with jobs\/ +9 +no$/,
  );
  const connection = { ...caller, unanswered: 1, waits: 3, watches: 4, unsent_bytes: 5 };
  t.match(inventoryLines('connections', [connection])[1], /^2 +7 +::1 +w +1 +3 +4 +5$/);
  t.same(inventoryLines('waits', []), []);
});

t.test('a forced release reports by when its holder will notice', async (t) => {
  const forced = {
    barrierToken: 43,
    token: 41,
    sinceMs: 1_000,
    deadlineMs: 62_000,
    principal: 1,
    metadata: new TextEncoder().encode('worker-7'),
    clusterTimeMs: 50_000,
  };
  const said = releasedLines('jobs/a', forced).join(' ');
  t.match(said, /token 41 of worker-7 is ended.* when it renews: within about 4s of the release/);
  t.match(said, /barrier token {2}43.*--token 43 --postgres URL$/);
  const overdue = releasedLines('jobs/a', { ...forced, clusterTimeMs: 62_010 }).join(' ');
  t.match(overdue, /within about 0ms of/);
});

t.test('every kind of event has a text, in a watch and in the audit stream', async (t) => {
  const event = {
    revision: 7,
    name: 'jobs/a',
    token: 0,
    place: 0,
    cause: null,
    clusterTimeMs: 1_500,
  };
  const wordsOf = (type: string, more: object = {}): string =>
    formatEvent(viewJson(EVENT_ROW, { ...event, type, ...more }));
  t.equal(wordsOf('granted', { token: 7 }), '7  at 1.500 s  jobs/a  granted with token 7');
  const waited = '7  at 1.500 s  jobs/a  granted with token 7, to the waiter queued at revision 3';
  t.equal(wordsOf('granted', { token: 7, place: 3 }), waited);
  t.equal(
    wordsOf('ended', { token: 5, cause: 'forced' }),
    '7  at 1.500 s  jobs/a  token 5 ended: forced',
  );
  t.equal(wordsOf('queued', { place: 7 }), '7  at 1.500 s  jobs/a  queued');
  t.equal(
    wordsOf('left', { place: 3, cause: 'CANCELLED' }),
    '7  at 1.500 s  jobs/a  the waiter queued at revision 3 left: CANCELLED',
  );
  t.equal(wordsOf('disabled'), '7  at 1.500 s  jobs/a  disabled: no new acquires');
  t.equal(
    wordsOf('disabled', { name: 'jobs/', place: 1 }),
    '7  at 1.500 s  names that start with jobs/  disabled: no new acquires',
  );
  t.equal(wordsOf('enabled', { name: '', place: 1 }), '7  at 1.500 s  all names  enabled again');
  const refused = "an operator's command or read was refused: CONFLICT";
  t.equal(wordsOf('refused', { cause: 'CONFLICT' }), `7  at 1.500 s  jobs/a  ${refused}`);
  t.equal(
    wordsOf('fenced', { token: 4, place: 5, cause: 'STALE_TOKEN' }),
    '7  at 1.500 s  jobs/a  a guard refused token 4, it had seen 5',
  );
  t.equal(
    wordsOf('expelled', { name: '' }),
    '7  at 1.500 s  -  a session was ended by an operator',
  );
  const member = { name: '', place: 6, cause: 'promoted' };
  t.equal(wordsOf('members', member), '7  at 1.500 s  -  node 6 is promoted');
  const row = {
    ...event,
    cluster_time: 1_500,
    type: 'ended',
    fencing_token: 5,
    cause: 'forced',
    actor: 1,
  };
  const said = { principal: 2, command: 'force_release', request_id: 'r', sequence: null };
  t.equal(
    auditLine({ ...row, ...said, asked_by: 'ops@bastion', reason: 'it hangs' }),
    '7  at 1.500 s  jobs/a  token 5 ended: forced, for principal 2, by force_release r ' +
      'of principal 1 ' +
      '(ops@bastion: it hangs)',
  );
  const report = { command: 'report_refusal', request_id: null, sequence: null, refusals: 3 };
  t.match(auditLine({ ...row, ...report, asked_by: 'redis', reason: null }), /\(redis, 3 times\)$/);
  const byTime = {
    ...row,
    principal: 2,
    cause: 'expired',
    command: null,
    asked_by: null,
    reason: null,
  };
  t.equal(
    auditLine(byTime),
    '7  at 1.500 s  jobs/a  token 5 ended: expired, for principal 2, by time',
  );
  const late = '7  at 1.500 s, 1m5s ago  jobs/a  token 5 ended: expired, for principal 2, by time';
  t.equal(auditLine(byTime, 66_500), late, 'how long ago, where the present is known');
  const restored = { ...byTime, type: 'restored', name: '', reason: 'ticket 812' };
  const words = '7  at 1.500 s  -  the cluster was restored: every lease is gone (ticket 812)';
  t.equal(auditLine(restored), words);
});
