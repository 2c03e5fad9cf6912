/**
 * `holdfast member …`: lists and changes the membership. Each change names the desired state, so it
 * is safe to repeat. The leader refuses unsafe changes.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { ErrorCode, HoldfastError } from '../../client/errors.js';
import { awaitCatchUp, type CatchUp, catchUpReporter } from '../../ops/cluster/catch-up.js';
import type { ClusterOptions } from '../../ops/cluster/cluster-options.js';
import {
  HTTP_OPTION,
  readClusterOptions,
  readHttpPorts,
  readId,
  readNodeId,
} from '../../ops/cluster/cluster-options.js';
import { withLeader } from '../../ops/cluster/leader-call.js';
import { readZones } from '../../ops/cluster/member-zones.js';
import { onlyCopyWarning } from '../../ops/cluster/only-copy.js';
import { demandDiskLost } from '../../ops/cluster/running-member.js';
import {
  CLUSTER_OPTIONS,
  type CommandInput,
  type CommandSpec,
  type OptionSpec,
} from '../../ops/terminal/command.js';
import { parseDuration } from '../../ops/terminal/duration.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { anyText, optional, requiredOption } from '../../ops/terminal/flag-rows.js';
import { parseEndpoint, parseZone } from '../../ops/terminal/flag-values.js';
import { Commands } from '../../schema/commands.js';
import { MembersAction } from '../../schema/events.js';
import { operationOf } from '../../wire/client/encode.js';
import type { Member } from '../../wire/client/handshake.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { ATTRIBUTION_OPTIONS, type Attribution, readAttribution } from '../attribution.js';

const POLL_MS = 250;
const CATCH_UP_DEFAULT = '10m';

interface NewNode {
  readonly nodeId: number;
  readonly diskId: Uint8Array;
  readonly peer: string;
  readonly client: string;
  readonly zone: string | null;
}

const NODE = { name: 'NODE', summary: 'id of the node', isRequired: true };

const IDENTITY: readonly OptionSpec[] = [
  optional('disk', anyText('ID'), 'the node’s disk id, which it logs while it waits to be added'),
  optional('peer', anyText('HOST:PORT'), 'where other nodes reach it'),
  optional('client', anyText('HOST:PORT'), 'where clients reach it'),
  optional('zone', anyText('ZONE'), 'label of its failure domain'),
];

const CATCH_UP: OptionSpec = optional(
  'catch-up',
  anyText('DURATION'),
  'wait up to this long for the new node to catch up',
);

function readNewNode(input: CommandInput, nodeId: number): NewNode {
  return {
    nodeId,
    diskId: readId('--disk', requiredOption(input, 'disk')),
    peer: formatEndpoint(parseEndpoint('--peer', requiredOption(input, 'peer'))),
    client: formatEndpoint(parseEndpoint('--client', requiredOption(input, 'client'))),
    zone: parseZone('--zone', input.text('zone') ?? '') || null,
  };
}

function readCatchUp(input: CommandInput, nodeId: number): CatchUp {
  const waitMs = parseDuration('--catch-up', input.text('catch-up') ?? CATCH_UP_DEFAULT);
  return { nodeId, waitMs, onProgress: input.output.onProgress };
}

function changeRequest(
  action: MembersAction,
  nodeId: number,
  attribution: Attribution,
  added: NewNode | null = null,
): PackValue[] {
  const { diskId, peer, client, zone } = added ?? {
    diskId: null,
    peer: null,
    client: null,
    zone: null,
  };
  const { actor, reason } = attribution;
  return operationOf(Commands.Member, {
    action,
    nodeId,
    diskId,
    peer,
    client,
    zone,
    actor,
    reason,
  });
}

async function ask(
  options: ClusterOptions,
  ...change: Parameters<typeof changeRequest>
): Promise<void> {
  await withLeader(options, (call) => call.request(changeRequest(...change)));
}

/** Adds a node unless it is already added. False if a member with its id must be removed first. */
function tryAdd(
  options: ClusterOptions,
  node: NewNode,
  attribution: Attribution,
): Promise<boolean> {
  return withLeader(options, async (call) => {
    try {
      await call.request(changeRequest(MembersAction.Added, node.nodeId, attribution, node));
      return true;
    } catch (error) {
      if (error instanceof HoldfastError && error.number === ErrorCode.Conflict) return false;
      throw error;
    }
  });
}

function membersOf(options: ClusterOptions): Promise<readonly Member[]> {
  return withLeader(options, async (call) => call.handshake.members, { isRead: true });
}

async function show(input: CommandInput, message: string): Promise<number> {
  const options = readClusterOptions(input);
  const members = await membersOf(options);
  const http = readHttpPorts(input);
  const zones = http && (await readZones(http, options));
  const rows = members.map(({ nodeId, address, role }) => {
    return { node: nodeId, address, role, ...(zones && { zone: zones.of.get(nodeId) ?? null }) };
  });
  const lines = rows.map(({ node, address, role, zone }) => {
    return `node ${node}  ${role}  ${address}${zone ? `  zone ${zone}` : ''}`;
  });
  if (message !== '') lines.unshift(message);
  const majority = zones?.majority ?? null;
  if (majority !== null) {
    lines.push(`zone ${majority} holds a majority of the voters: the cluster is lost with it`);
  }
  input.output.result({ members: rows, ...(zones && { zone_majority: majority }) }, lines);
  if (http !== null && zones === null) input.output.note('zones are unknown: no HTTP reply');
  return ExitCode.Ok;
}

async function add(input: CommandInput): Promise<number> {
  const nodeId = readNodeId('NODE', input.args[0] ?? '');
  const node = readNewNode(input, nodeId);
  const options = readClusterOptions(input);
  const catchUp = input.text('catch-up') === undefined ? null : readCatchUp(input, nodeId);
  await ask(options, MembersAction.Added, nodeId, readAttribution(input), node);
  if (catchUp !== null) await awaitCatchUp(options, catchUp);
  return show(input, `node ${nodeId} is a member that does not vote yet`);
}

async function promote(input: CommandInput): Promise<number> {
  const nodeId = readNodeId('NODE', input.args[0] ?? '');
  await ask(readClusterOptions(input), MembersAction.Promoted, nodeId, readAttribution(input));
  return show(input, `node ${nodeId} votes`);
}

/** Warns before a removal that takes a part of the history away. */
async function noteOnlyCopy(input: CommandInput, nodeId: number): Promise<void> {
  const options = readClusterOptions(input);
  const warning = await onlyCopyWarning(options, await membersOf(options), nodeId);
  if (warning !== null) input.output.note(`warning: ${warning}`);
}

async function remove(input: CommandInput): Promise<number> {
  const nodeId = readNodeId('NODE', input.args[0] ?? '');
  const attribution = readAttribution(input);
  await noteOnlyCopy(input, nodeId);
  await ask(readClusterOptions(input), MembersAction.Removed, nodeId, attribution);
  return show(input, `node ${nodeId} is no member`);
}

/** Promotes a node as soon as it has caught up. */
async function promoteWhenReady(
  options: ClusterOptions,
  catchUp: CatchUp,
  attribution: Attribution,
): Promise<void> {
  const { nodeId, waitMs } = catchUp;
  const untilMs = performance.now() + waitMs;
  const report = catchUpReporter(options, catchUp);
  for (;;) {
    try {
      return await ask(options, MembersAction.Promoted, nodeId, attribution);
    } catch (error) {
      const isWaiting = error instanceof HoldfastError && error.number === ErrorCode.Conflict;
      if (!isWaiting || performance.now() > untilMs) throw error;
    }
    await report();
    await delay(POLL_MS);
  }
}

/**
 * If the node keeps its id on a new disk, the old member is removed first. Otherwise the new node
 * is added first, so that the number of voters never drops.
 */
async function replace(input: CommandInput): Promise<number> {
  const oldId = readNodeId('NODE', input.args[0] ?? '');
  const by = input.text('by');
  const newId = by === undefined ? oldId : readNodeId('--by', by);
  const node = readNewNode(input, newId);
  const options = readClusterOptions(input);
  const attribution = readAttribution(input);
  const catchUp = readCatchUp(input, newId);
  const isSame = newId === oldId;
  // On a rerun the id may already belong to the new node, and removing that would be permanent.
  const isInTheWay = isSame && !(await tryAdd(options, node, attribution));
  if (isInTheWay) {
    const old = (await membersOf(options)).find(({ nodeId }) => nodeId === oldId);
    if (old !== undefined) await demandDiskLost(options, old);
  }
  if (isInTheWay || !isSame) await noteOnlyCopy(input, oldId);
  if (isInTheWay) await ask(options, MembersAction.Removed, oldId, attribution);
  await ask(options, MembersAction.Added, newId, attribution, node);
  input.output.note(`node ${newId} is added and is catching up`);
  await promoteWhenReady(options, catchUp, attribution);
  if (!isSame) await ask(options, MembersAction.Removed, oldId, attribution);
  return show(input, `node ${oldId} is replaced${isSame ? '' : ` by node ${newId}`}`);
}

const MEMBER_OPTIONS: readonly OptionSpec[] = [...ATTRIBUTION_OPTIONS, ...CLUSTER_OPTIONS];
const ID = '5b3f0a6c2d1e4f708192a3b4c5d6e7f8';
const SIX = `--disk ${ID} --peer 10.0.0.6:7606 --client 10.0.0.6:7406`;
const THREE = `--disk ${ID} --peer 10.0.0.3:7603 --client 10.0.0.3:7403`;

export const memberCommands: readonly CommandSpec[] = [
  {
    path: ['member', 'list'],
    scope: 'one',
    summary: 'list the members of the cluster',
    details:
      'Zones are read over HTTP, and omitted if no --http address answers. An extra line warns ' +
      'of a zone that holds a majority of the voters.',
    arguments: [],
    options: [
      { ...HTTP_OPTION, summary: 'HTTP addresses of the nodes, for reading the zones' },
      ...CLUSTER_OPTIONS,
    ],
    examples: [{ args: 'member list', description: 'ids, roles, addresses and zones' }],
    run: (input) => show(input, ''),
  },
  {
    path: ['member', 'add'],
    scope: 'one',
    summary: 'add a node as a non-voting learner',
    details:
      'Start the node with `serve --join` first; it logs its disk id and waits. Once added, it ' +
      'catches up, and it votes after `member promote`. Exits with 1 (CONFLICT) if the node id ' +
      'is already a member with another disk, or if --catch-up runs out. A disk id that another ' +
      'member uses fails with BAD_REQUEST.',
    arguments: [NODE],
    options: [...IDENTITY, CATCH_UP, ...MEMBER_OPTIONS],
    examples: [
      {
        args: `member add 6 ${SIX} --reason "a sixth"`,
        description: 'use the values that the new node logs',
      },
    ],
    run: add,
  },
  {
    path: ['member', 'promote'],
    scope: 'one',
    summary: 'make a learner a voter',
    details: 'Exits with 1 (CONFLICT) while the node is more than 1,000 entries behind.',
    arguments: [NODE],
    options: MEMBER_OPTIONS,
    examples: [
      {
        args: 'member promote 6 --reason "a sixth"',
        description: 'node 6 now counts towards the majority',
      },
    ],
    run: promote,
  },
  {
    path: ['member', 'remove'],
    scope: 'one',
    summary: 'remove a node from the cluster',
    details:
      'The node exits with 78 when it learns of its removal. A leader transfers leadership ' +
      'first. Exits with 1 (CONFLICT) if the remaining members would have no sound majority. It ' +
      'warns if the node has history that no other member has.',
    arguments: [NODE],
    options: MEMBER_OPTIONS,
    examples: [
      {
        args: 'member remove 2 --reason "machine returned"',
        description: 'remove node 2 permanently',
      },
    ],
    run: remove,
  },
  {
    path: ['member', 'replace'],
    scope: 'one',
    summary: 'replace a lost or retiring node with a new one',
    details:
      'Adds the new node, waits until it has caught up, promotes it, and removes the old one. ' +
      'Without --by, the node keeps its id on a new disk, and the old member is removed first. ' +
      'This is how a node rejoins after losing its data directory, so it exits with 1 ' +
      '(CONFLICT) if the old member answers this command. If it is interrupted, run ' +
      'it again to continue.',
    arguments: [{ ...NODE, summary: 'id of the node to replace' }],
    options: [
      optional('by', anyText('NODE'), 'id of the new node, if it differs from the old one'),
      ...IDENTITY,
      { ...CATCH_UP, defaultText: CATCH_UP_DEFAULT },
      ...MEMBER_OPTIONS,
    ],
    examples: [
      {
        args: `member replace 3 ${THREE} --reason "disk lost"`,
        description: 'node 3 was started with --join and an empty data directory',
      },
    ],
    run: replace,
  },
];
