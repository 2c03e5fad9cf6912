/** The health of a cluster: how members are asked, and what is concluded from their reports. */
import net from 'node:net';
import t, { type Test } from 'tap';
import { healthJson } from '../../../src/gateway/health/health-json.js';
import { MemberPoll } from '../../../src/gateway/health/member-poll.js';
import { MEMBER_LAG_ENTRIES_MAX } from '../../../src/gateway/limits.js';
import type { NodeReport } from '../../../src/replica/read/node-report.js';
import { CommandKind } from '../../../src/schema/commands.js';
import { ErrorCode } from '../../../src/schema/errors.js';
import { beginFrame, endFrame, frameBytesAt } from '../../../src/wire/client/frame.js';
import { encodeFields } from '../../../src/wire/client/reply.js';
import { OutBuffer } from '../../../src/wire/msgpack/out-buffer.js';
import { unpackValue } from '../../../src/wire/msgpack/values.js';
import type { PackValue } from '../../../src/wire/msgpack/writer.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { matchExactly } from '../../repo/match-exactly.js';

const CLUSTER_ID = '07'.repeat(16);

/** A member of a healthy cluster that node 2 leads. */
function statusOf(id: number, changes: Partial<NodeReport> = {}): NodeReport {
  return {
    ...{ node_id: id, role: id === 2 ? 'leader' : 'follower', term: 3, leader_id: 2 },
    ...{
      applied_index: 9_000,
      commit_index: 9_000,
      revision: 5,
      cluster_time: 7,
      feature_level: 4,
    },
    ...{ version: null, disk_free_mib: null, age_ms: 0, silence_ms: 0, clock_ms: 7 },
    ...{ disk_behind: false, latencies: null },
    ...changes,
    counters: { serving: Number(id === 2), [`feature_level_${id}`]: 4, ...changes.counters },
  };
}

function recordOf(nodeId: number, client = `c:${nodeId}`) {
  return { nodeId, client, peer: `p:${nodeId}`, zone: null, isLearner: nodeId > 3 };
}

/** As node 1 sees it. Null is a member that is down. Members after the third are learners. */
function healthOf(changes: readonly (Partial<NodeReport> | null)[], zone: string | null = null) {
  const members = changes.map((each, at) => {
    return { ...recordOf(at + 1), version: null, report: each && statusOf(at + 1, each) };
  });
  const json = healthJson({ own: members[0]!.report!, members, atMs: 0 }, CLUSTER_ID, zone);
  const warnings = json['warnings'] as { code: string; message: string }[];
  const states = (json['members'] as { state: string }[]).map(({ state }) => state);
  const codes = warnings.map(({ code }) => code);
  const summary = `${json['members_up']} up, leader ${json['leader_id']}: ${states} ${codes}`;
  return { json, summary: summary.trim(), text: warnings.map(({ message }) => message).join(' ') };
}

t.test('states and warnings follow from the reports', async (t) => {
  const lost = { leader_id: 0, role: 'pre-candidate', counters: { serving: 0 } };
  const behind = { applied_index: 9_000 - MEMBER_LAG_ENTRIES_MAX - 1 };
  const knowing = (id: number) => ({ counters: { [`feature_level_${id}`]: 5 } });
  const cases: [(Partial<NodeReport> | null)[], string, string?][] = [
    [[{}, {}, {}], '3 up, leader 2: up,up,up'],
    [[{}, {}, null], '2 up, leader 2: up,up,down no_failure_tolerated,member_down', 'One more'],
    [[{}, {}, {}, null], '3 up, leader 2: up,up,up,down member_down'],
    [[lost, null, lost], '2 up, leader null: up,down,up no_leader,member_down'],
    [
      [lost, null, null, lost],
      '2 up, leader null: up,down,down,up no_majority,member_down',
      'Node 1 reaches 1 of 3 voters, and a majority is 2.',
    ],
    [
      [lost, null, {}],
      '2 up, leader 2: cut_off,down,up leader_silent,member_down,member_cut_off',
      'Node 2 was last heard as leader, but does not answer node 1.',
    ],
    [[{}, {}, { silence_ms: 9_000 }], '3 up, leader 2: up,up,cut_off member_cut_off'],
    [[{}, {}, { age_ms: 9_000, silence_ms: 40 }], '3 up, leader 2: up,up,behind member_behind'],
    [
      [{}, {}, { age_ms: 9_000, disk_behind: true }],
      '3 up, leader 2: up,up,behind member_behind,disk_slow',
    ],
    [
      [{}, {}, { counters: { link_1: 0 } }],
      '3 up, leader 2: up,up,up no_failure_tolerated,link_down',
      'node 3 cannot reach',
    ],
    [
      [{}, {}, { counters: { lost_entries: 1 } }],
      '3 up, leader 2: up,up,up damaged,no_failure_tolerated',
      'be replaced',
    ],
    [[{}, {}, behind], '3 up, leader 2: up,up,behind member_behind'],
    [
      [{ leader_id: 3 }, {}, { term: 4, leader_id: 3, counters: { serving: 1 } }],
      '3 up, leader 3: up,cut_off,up no_failure_tolerated,member_cut_off',
    ],
    [
      [{}, {}, { counters: { stalled: 1 } }],
      '3 up, leader 2: up,up,behind no_failure_tolerated,member_behind',
    ],
    [[{}, { counters: { grace_ms_left: 5 } }, {}], '3 up, leader 2: up,up,up grace'],
    [[knowing(1), knowing(2), {}], '3 up, leader 2: up,up,up feature_level', '5 waits for node 3'],
    [
      [{ counters: { disk_low: 1 } }, { counters: { disk_low: 1, disks_short: 1 } }, {}],
      '3 up, leader 2: up,up,up disks_short,no_failure_tolerated,disk_low',
      'Low on disk space: nodes 1, 2.',
    ],
    [[{}, {}, { counters: { records_flipped: 1 } }], '3 up, leader 2: up,up,up damaged'],
    [
      [{}, {}, { warnings: ['expiring'] }],
      '3 up, leader 2: up,up,up transport',
      'Node 3: expiring',
    ],
  ];
  for (const [changes, summary, text] of cases) {
    const health = healthOf(changes);
    t.equal(health.summary, summary);
    if (text !== undefined) t.match(health.text, text);
  }
  t.match(healthOf([{}, {}, {}], 'east').text, 'Zone east has a majority');
});

t.test('a follower reports the leader’s totals, and its own lag', async (t) => {
  const follower = { applied_index: 8_990, commit_index: 8_995, counters: { leases: 1 } };
  const { json } = healthOf([follower, { counters: { leases: 4 }, disk_free_mib: 2 }, {}]);
  const members = [
    { lag_entries: 10, disk_free_bytes: null },
    { disk_free_bytes: 2 << 20 },
    { node_id: 3 },
  ];
  matchExactly(t, json, { node: 1, leases: 4, members });
});

/** A member that gives `answers` by command, refuses other commands, or with null stays silent. */
async function member(t: Test, nodeId: number, answers: Record<number, PackValue> | null) {
  const received: unknown[][] = [];
  const sockets: net.Socket[] = [];
  const server = net.createServer((socket) => {
    sockets.push(socket.on('error', () => undefined));
    socket.on('data', (bytes) => {
      const frame = unpackValue(bytes, 4, frameBytesAt(bytes, 0, bytes.length)) as unknown[];
      const [correlation, , operation] = frame.at(-1) as [number, number, [number]];
      received.push(operation);
      if (answers === null) return;
      const hello = [1, 1, nodeId, 2, 1, new Uint8Array(16).fill(7), 1 << 20, [], null, null, 3];
      const answer = answers[operation[0]];
      const fields = operation[0] === CommandKind.Hello ? hello : answer && [answer];
      const out = new OutBuffer();
      const position = beginFrame(out);
      encodeFields(out, correlation, fields ? 0 : ErrorCode.BadRequest, -1, fields || [null, null]);
      endFrame(out, position, 1);
      socket.write(out.take());
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const stop = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  t.teardown(stop);
  const record = recordOf(nodeId, `127.0.0.1:${(server.address() as net.AddressInfo).port}`);
  return { record, received, stop };
}

function pollOf(t: Test, ...others: { record: ReturnType<typeof recordOf> }[]) {
  const records = [recordOf(1), ...others.map(({ record }) => record)];
  const report = () => statusOf(1, { version: '9.0.0' });
  const forwarding = { clusterId: CLUSTER_ID, dialPeer: async () => null };
  const poll = new MemberPoll({ reachableMembers: records, report }, forwarding);
  t.teardown(() => poll.close());
  const roundWith = (up: string) =>
    waitFor(`answers of ${up}`, async () => {
      const { members } = await poll.read();
      const ids = members.flatMap((each) => each.report?.node_id ?? []);
      return ids.join() === up ? members.map(({ version }) => version) : null;
    });
  return { poll, roundWith };
}

t.test('a member that stops keeps its version', async (t) => {
  const report = statusOf(2, { version: '9.0.1' });
  const fresh = await member(t, 2, { [CommandKind.NodeReport]: report as PackValue });
  const { roundWith } = pollOf(t, fresh);
  t.strictSame(await roundWith('1,2'), ['9.0.0', '9.0.1']);
  fresh.stop();
  t.strictSame(await roundWith('1'), ['9.0.0', '9.0.1']);
});

t.test('a silent member and a wrong node are down, and callers share a round', async (t) => {
  const silent = await member(t, 2, null);
  const wrong = await member(t, 3, { [CommandKind.NodeReport]: statusOf(7) as PackValue });
  const { poll } = pollOf(t, silent, wrong);
  const [first, second] = await Promise.all([poll.read(), poll.read()]);
  t.equal(first, second);
  t.strictSame(
    first.members.map(({ report }) => report !== null),
    [true, false, false],
  );
});
