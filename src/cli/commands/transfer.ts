/**
 * `holdfast transfer NODE`: transfers leadership and waits for the result. It times out if the
 * target is down or lagging.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import {
  type ClusterOptions,
  readClusterOptions,
  readNodeId,
} from '../../ops/cluster/cluster-options.js';
import { withLeader } from '../../ops/cluster/leader-call.js';
import { type MemberAddress, openMember } from '../../ops/cluster/node-call.js';
import { type NodeStatus, takeStatus } from '../../ops/cluster/node-status.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
} from '../../ops/terminal/command.js';
import { CliError, ExitCode } from '../../ops/terminal/exit-codes.js';
import { parseEndpoint } from '../../ops/terminal/flag-values.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { Member } from '../../wire/client/handshake.js';
import type { Endpoint } from '../../wire/client/transport.js';

const POLL_MS = 50;
/** A running node answers within this time. */
const TARGET_TIMEOUT_MS = 1_500;

async function statusOf(target: MemberAddress, options: ClusterOptions): Promise<NodeStatus> {
  return takeStatus(await openMember(target, { ...options, timeoutMs: TARGET_TIMEOUT_MS }));
}

/** Resolves when `target` serves as leader. Rejects with TRANSFER_FAILED when the time is up. */
async function waitUntilLeads(target: MemberAddress, options: ClusterOptions): Promise<void> {
  const { nodeId } = target;
  const { timeoutMs } = options;
  const started = performance.now();
  for (;;) {
    const status = await statusOf(target, options).catch(() => null);
    const isElected = status?.leaderId === nodeId && !status.isServing;
    const leader = isElected ? null : status?.leaderId || null;
    if (leader === nodeId) return;
    if (performance.now() - started > timeoutMs) {
      const found = leader === null ? 'no node leads' : `node ${leader} leads`;
      const message = `node ${nodeId} has not taken over in ${timeoutMs} ms: ${found}`;
      throw new CliError('TRANSFER_FAILED', message, { leader: leader ?? 0 });
    }
    await delay(POLL_MS);
  }
}

/** The target's client address. Throws BAD_REQUEST if it is not a voter. */
export function findTarget(members: readonly Member[], nodeId: number): Endpoint {
  const voters = members.filter((member) => member.role === 'voter');
  const target = voters.find((member) => member.nodeId === nodeId);
  if (target !== undefined) return parseEndpoint('members', target.address);
  const ids = voters.map((member) => member.nodeId).join(', ');
  const message = `node ${nodeId} is not a voter; voters: ${ids}`;
  throw new HoldfastError(ErrorCode.BadRequest, { message, details: { field: 'node_id' } });
}

/** Fails before requesting a transfer if the target does not answer. */
async function checkAnswers(
  target: MemberAddress,
  leader: number,
  options: ClusterOptions,
): Promise<void> {
  const { nodeId } = target;
  try {
    await statusOf(target, options);
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    const message = `node ${nodeId} does not answer; node ${leader} still leads (${error.message})`;
    throw new CliError('NODE_UNREACHABLE', message, { leader });
  }
}

async function run(input: CommandInput): Promise<number> {
  const options = readClusterOptions(input);
  const nodeId = readNodeId('NODE', input.args[0] ?? '');
  // A relay ends with the term, so the reply can be lost, and the retry then finds the new leader.
  let asked: number | undefined;
  const { previous, target } = await withLeader(options, async (call) => {
    const leader = call.handshake.nodeId;
    const member = { nodeId, endpoint: findTarget(call.handshake.members, nodeId) };
    if (leader !== nodeId) {
      await checkAnswers(member, leader, options);
      asked = leader;
      await call.request(operationOf(Commands.Transfer, { nodeId }));
    }
    return { previous: asked ?? leader, target: member };
  });
  if (previous !== nodeId) await waitUntilLeads(target, options);
  const text =
    previous === nodeId
      ? `node ${nodeId} leads already`
      : `node ${nodeId} leads now (was ${previous})`;
  input.output.result({ leader: nodeId, previous }, [text]);
  return ExitCode.Ok;
}

export const transferCommand: CommandSpec = {
  path: ['transfer'],
  scope: 'one',
  summary: 'make another node the leader',
  arguments: [{ name: 'NODE', summary: 'id of the new leader', isRequired: true }],
  options: [...CLUSTER_OPTIONS],
  examples: [
    {
      args: 'transfer 3',
      description: 'move leadership to node 3, for example before stopping the leader',
    },
  ],
  run,
};
