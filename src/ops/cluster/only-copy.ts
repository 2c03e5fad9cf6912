/** Tells whether a member that is about to be removed has events that no other member has. */
import { CommandKind } from '../../schema/commands.js';
import { auditPageOf } from '../../views/audit-json.js';
import type { Member } from '../../wire/client/handshake.js';
import type { ClusterOptions } from './cluster-options.js';
import type { NodeCall } from './node-call.js';
import { ifRunning } from './running-member.js';

interface Start {
  readonly nodeId: number;
  readonly revision: number;
  /** The time of the first event that the caller may see; '' without the verb audit. */
  readonly time: string;
}

async function timeAt(call: NodeCall, revision: number): Promise<string> {
  const reply = await call.request([CommandKind.Audit, '', revision, 1, 0]).catch(() => null);
  const [event] =
    reply === null ? [] : (auditPageOf(reply)['events'] as { wall_time_ms?: number }[]);
  return event?.wall_time_ms === undefined ? '' : ` (${new Date(event.wall_time_ms).toJSON()})`;
}

/** Null if the member does not answer. */
function startOf(options: ClusterOptions, member: Member, isTimed: boolean): Promise<Start | null> {
  return ifRunning(options, member, async (call) => {
    const [status] = (await call.request([CommandKind.Status])).fields as [
      { counters: Record<string, number> },
    ];
    const revision = status.counters['oldest_audited_revision'] ?? 1;
    return { nodeId: member.nodeId, revision, time: isTimed ? await timeAt(call, revision) : '' };
  });
}

/** A warning, or null if the other members have all that `nodeId` has. */
export async function onlyCopyWarning(
  options: ClusterOptions,
  members: readonly Member[],
  nodeId: number,
): Promise<string | null> {
  const leaving = members.find((member) => member.nodeId === nodeId);
  if (leaving === undefined) return null;
  const others = members.filter((member) => member !== leaving);
  const starts = await Promise.all(others.map((member) => startOf(options, member, false)));
  const [best] = starts
    .filter((start) => start !== null)
    .sort((one, other) => one.revision - other.revision);
  if (best === undefined || best.revision <= 1) return null;
  const keeper = others.find((member) => member.nodeId === best.nodeId) as Member;
  const [own, kept] = await Promise.all(
    [leaving, keeper].map((each) => startOf(options, each, true)),
  );
  const until = `revision ${best.revision}${kept?.time ?? ''}`;
  if (!own)
    return `node ${nodeId} does not answer, and no member that does has events before ${until}`;
  if (own.revision >= best.revision) return null;
  const who = starts.includes(null) ? 'of the members that answer, only node' : 'only node';
  const period = `from revision ${own.revision}${own.time} until ${until}`;
  return `${who} ${nodeId} has the history ${period}; the cluster loses that with it`;
}
