/** The progress line, and the progress of a member that catches up with a scripted leader. */
import t from 'tap';
import { COMMANDS } from '../../../src/cli/commands/table.js';
import { Program } from '../../../src/cli/program.js';
import { ErrorCode, HoldfastError } from '../../../src/client/errors.js';
import { NodeCall } from '../../../src/ops/cluster/node-call.js';
import { formatProgress, ProgressLine } from '../../../src/ops/terminal/progress-line.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { MembersAction } from '../../../src/schema/events.js';
import type { Progress } from '../../../src/storage/progress.js';
import { matchExactly } from '../../repo/match-exactly.js';

const FETCH: Progress = { step: 'fetching', unit: 'bytes', done: 3 << 19, total: 6 << 20 };

t.test('a narrower terminal loses the bar, then the amount, and never wraps', async (t) => {
  t.equal(formatProgress(FETCH, 77), 'fetching  [#####---------------]  25%  1.5MiB of 6MiB');
  t.equal(formatProgress(FETCH, 40), 'fetching  25%  1.5MiB of 6MiB');
  t.equal(formatProgress(FETCH, 20), 'fetching  25%');
  t.equal(formatProgress(FETCH, 10), 'fetch  25%');
  const widths = Array.from({ length: 80 }, (_, width) => width);
  t.ok(widths.every((width) => formatProgress(FETCH, width).length <= width));
});

t.test('without a total there is no percentage', async (t) => {
  t.equal(formatProgress({ step: 'a', unit: 'locks', done: 12_345 }, 77), 'a  12,345 locks');
  t.equal(formatProgress({ step: 'a', unit: 'bytes', done: 0, total: 0 }, 77), 'a  0B of 0B');
  t.equal(formatProgress({ step: 'wait\x1b[2J' }, 77), 'wait\\x1b[2J');
});

t.test('the line is redrawn every 100 ms, for a new step, and at an end', async (t) => {
  let nowMs = 0;
  const written: string[] = [];
  const line = new ProgressLine({ write: (text) => written.push(text), columns: 12 }, () => nowMs);
  line.clear();
  for (let done = 0; done <= 25; done += 1, nowMs += 10) {
    line.show({ step: 'a', unit: 'entries', done, total: 25 });
  }
  line.show({ step: 'b' });
  line.clear();
  const shown = ['a  0%', 'a  40%', 'a  80%', 'a  100%', 'b', ''];
  t.strictSame(
    written,
    shown.map((text) => `\r${text}\x1b[K`),
  );
});

/** Runs `member WORDS` for node 4, which has each of `matches` of 5,000 entries in turn. */
async function catchUp(words: string, matches: number[]) {
  let match = 0;
  const request = async ([kind, action]: unknown[]) => {
    if (action === MembersAction.Promoted && match === 0 && !words.includes('--json')) {
      throw new HoldfastError(ErrorCode.Conflict);
    }
    if (kind !== CommandKind.Status) return {};
    match = matches.shift() ?? match;
    const numbers = { node_id: 1, term: 1, leader_id: 1, applied_index: 1, revision: 1 };
    const rest = { cluster_time: 0, feature_level: 5, counters: { match_index_4: match } };
    return { fields: [{ ...numbers, ...rest, commit_index: 5_000 }] };
  };
  const leader = {
    endpoint: { host: '127.0.0.1', port: 1 },
    handshake: { nodeId: 1, leaderId: 1, members: [] },
    request,
    close: () => 0,
  };
  NodeCall.search = async () => ({ call: leader as unknown as NodeCall, findings: new Map() });
  let screen = '';
  const sink = { write: (text: string) => (screen += text) };
  const host = { standardOutput: sink, standardError: sink, terminal: sink, version: '1' };
  const node = `--disk ${'22'.repeat(16)} --peer 127.0.0.1:3 --client 127.0.0.1:4`;
  const line = `member ${words} ${node} --reason r --endpoints 127.0.0.1:1`;
  return { status: await new Program(COMMANDS, host).run(line.split(' ')), screen };
}

t.test('member replace shows the new node’s entries, but not with --json', async (t) => {
  const { status, screen } = await catchUp('replace 3 --by 4', [4_500]);
  t.equal(status, 0);
  t.match(screen, '90%  4,500 of 5,000 entries\x1b[K\r\x1b[Knode 3 is replaced by node 4\n');
  t.notMatch((await catchUp('add 4 --catch-up 1m --json', [5_000])).screen, '\r');
});

t.test('member add waits for the catch-up only if asked to', async (t) => {
  matchExactly(t, await catchUp('add 4', []), { status: 0, screen: /^node 4 is a member/ });
  const waited = await catchUp('add 4 --catch-up 10m', [1_000, 5_000]);
  matchExactly(t, waited, { status: 0, screen: /20%.*100%.*node 4 is a member/s });
  const late = await catchUp('add 4 --catch-up 0', [7]);
  matchExactly(t, late, {
    status: 1,
    screen: /CONFLICT: node 4 is a member, but has 7 of 5000 entries/,
  });
});
