/** `holdfast member replace` of a node that keeps its id, against the leader's own rules. */

import t from 'tap';
import { COMMANDS } from '../../../src/cli/commands/table.js';
import { Program } from '../../../src/cli/program.js';
import { ClusterPin } from '../../../src/client/connection/cluster-pin.js';
import { ErrorCode, HoldfastError } from '../../../src/client/errors.js';
import { withLeader } from '../../../src/ops/cluster/leader-call.js';
import { NodeCall } from '../../../src/ops/cluster/node-call.js';
import { nextMembers } from '../../../src/replica/members/change-members.js';
import { MembersAction } from '../../../src/schema/events.js';
import type { MemberQuery } from '../../../src/wire/client/member-query.js';
import type { MemberRecord } from '../../../src/wire/disk/membership-record.js';

const { Added, Promoted, Removed } = MembersAction;
const PLACE = { nodeId: 3, peer: '127.0.0.1:3', client: '127.0.0.1:4', zone: null };
const OLD = { ...PLACE, diskId: new Uint8Array(16).fill(0x11), isLearner: false };
const NEW = { ...OLD, diskId: new Uint8Array(16).fill(0x22) };
const WHO = `--disk ${'22'.repeat(16)} --peer ${PLACE.peer} --client ${PLACE.client}`;
const WORDS = `member replace 3 ${WHO} --reason lost --endpoints 127.0.0.1:1`.split(' ');

/** What the command changes. `refusals`: the answers to its first requests. */
async function changesFrom(before: readonly MemberRecord[], ...refusals: ErrorCode[]) {
  let members = before;
  const changes: unknown[] = [];
  const request = ([, action, nodeId, diskId, peer, client, zone]: unknown[]): void => {
    const refusal = refusals.shift();
    if (refusal !== undefined) throw new HoldfastError(refusal);
    const next = nextMembers(members, {
      action,
      nodeId,
      diskId,
      peer,
      client,
      zone,
    } as MemberQuery);
    if (next.kind === 'refused') throw new HoldfastError(next.code);
    if (next.kind === 'done') return;
    ({ members } = next);
    changes.push(action);
  };
  const handshake = { nodeId: 1, leaderId: 1, members: [] };
  const leader = {
    endpoint: { host: '127.0.0.1', port: 1 },
    handshake,
    request,
    close: () => undefined,
  };
  NodeCall.search = async () => ({ call: leader as unknown as NodeCall, findings: new Map() });
  const sink = { write: () => undefined };
  const program = new Program(COMMANDS, {
    standardOutput: sink,
    standardError: sink,
    version: '1',
  });
  if ((await program.run(WORDS)) !== 0) changes.push('refused');
  return changes;
}

t.test('a second run resumes, and does not remove the new node', async (t) => {
  t.same(await changesFrom([OLD]), [Removed, Added, Promoted]);
  t.same(await changesFrom([]), [Added, Promoted]);
  t.same(await changesFrom([{ ...NEW, isLearner: true }]), [Promoted]);
  t.same(await changesFrom([NEW]), []);
});

t.test('a busy leader is asked again, and is not read as a taken node id', async (t) => {
  t.same(await changesFrom([{ ...NEW, isLearner: true }], ErrorCode.Overloaded), [Promoted]);
  t.same(await changesFrom([OLD], ErrorCode.Overloaded), [Removed, Added, Promoted]);
});

t.test('a change with an unknown outcome is retried, since it is idempotent', async (t) => {
  const unknown = ErrorCode.UnknownOutcome;
  t.same(await changesFrom([OLD], unknown), [Removed, Added, Promoted], 'it had no effect');
  t.same(await changesFrom([{ ...NEW, isLearner: true }], unknown), [Promoted], 'it had');
});

t.test('after the timeout, an unknown outcome is not reported as no effect', async (t) => {
  const refusals: ErrorCode[] = [ErrorCode.UnknownOutcome];
  const request = () => Promise.reject(new HoldfastError(refusals.shift() ?? ErrorCode.NoQuorum));
  const leader = {
    endpoint: { host: '127.0.0.1', port: 1 },
    handshake: { nodeId: 1, leaderId: 1, members: [] },
    request,
    close: () => undefined,
  };
  NodeCall.search = async () => ({ call: leader as unknown as NodeCall, findings: new Map() });
  const endpoints = [1, 2].map((port) => ({ host: '127.0.0.1', port }));
  const options = { endpoints, timeoutMs: 300, isTimeoutGiven: true, cluster: new ClusterPin() };
  const asking = withLeader(options, (call) => call.request([]));
  await t.rejects(asking, { code: 'UNKNOWN_OUTCOME' });
  t.equal(refusals.length, 0);
});

t.test('a member’s disk is refused before any member is removed', async (t) => {
  t.same(await changesFrom([{ ...NEW, peer: 'elsewhere:1' }]), ['refused'], 'its own');
  t.same(await changesFrom([OLD, { ...NEW, nodeId: 4 }]), ['refused'], 'another one’s');
});
