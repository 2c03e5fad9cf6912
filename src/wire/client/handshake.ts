/** The client side of the handshake: the Hello request that opens a connection, and its reply. */

import { hexOf, isBytes } from '../../collections/bytes.js';
import { CommandKind } from '../../schema/commands.js';
import { ErrorCode } from '../../schema/errors.js';
import type { PackValue } from '../msgpack/writer.js';
import type { Reply } from './reply-decoder.js';

/** The client name of the connections over which a node forwards HTTP requests to the leader. */
export const FORWARDER_NAME = 'http-forward';
/** The client names of single-stream connections, which may fill only a share of a node's port. */
export const WATCHER_NAME = 'holdfast-watch';
export const AUDITOR_NAME = 'holdfast-audit';
/** The client name of the CLI's short commands, for which a full node has a reserve. */
export const CLI_NAME = 'holdfast-cli';

/** The `version_max` of a client that understands WRONG_SHARD. Frames stay at version 1. */
export const VERSION_WITH_SHARDS = 2;

/** A member of the cluster. */
export interface Member {
  readonly nodeId: number;
  /** `host:port` of its client port. */
  readonly address: string;
  readonly role: string;
}

/** A node's description of itself and its cluster. */
export interface Handshake {
  readonly version: number;
  readonly featureLevel: number;
  readonly nodeId: number;
  /** 0 when the node knows no leader. */
  readonly leaderId: number;
  /** 32 hexadecimal digits. */
  readonly clusterId: string;
  readonly members: readonly Member[];
  /** Present if the caller's token expires. */
  readonly expiresInMs?: number;
  /** The number of the node's shard. Absent if no shard was ever added. */
  readonly shard?: number;
  /** The node's Raft term. */
  readonly term: number;
  /** Identifies this connection. A client that reconnects sends it as `replaces`. */
  readonly connectionKey?: string;
}

/** Who leads, according to one node. */
export type Leadership = Pick<Handshake, 'leaderId' | 'members' | 'term'>;

/** Positions in the reply to Hello. */
const MEMBERS_AT = 7;
const TERM_AT = 10;

/** The fields between `credential` and `replaces`. */
const UNUSED_FIELDS = [null, null, null, null, null];

export function helloOperation(
  clientName: string,
  credential?: Uint8Array,
  replaces?: string,
): PackValue[] {
  const hello = [CommandKind.Hello, VERSION_WITH_SHARDS, clientName, credential ?? null];
  return replaces === undefined ? hello : [...hello, ...UNUSED_FIELDS, replaces];
}

/** Decodes a successful reply to Hello. Returns null when a field has the wrong type. */
export function decodeHandshake({ fields }: Reply): Handshake | null {
  const [version, featureLevel, nodeId, leaderId, , id, , rows, ...later] = fields;
  const [expiresInMs, shard, term, connectionKey] = later;
  if (!isCount(version) || !isCount(featureLevel) || !isCount(term)) return null;
  if (!isCount(nodeId) || !isCount(leaderId)) return null;
  const clusterId = isBytes(id) ? hexOf(id) : id;
  if (typeof clusterId !== 'string' || !Array.isArray(rows)) return null;
  const members = rows.flatMap((row: unknown) => decodeMember(row) ?? []);
  if (members.length < rows.length) return null;
  const expiry = isCount(expiresInMs) && { expiresInMs };
  const placement = isCount(shard) && { shard };
  const key = typeof connectionKey === 'string' && { connectionKey };
  const known = { ...expiry, ...placement, ...key };
  return { version, featureLevel, nodeId, leaderId, clusterId, members, term, ...known };
}

/**
 * Turns the welcome of a node that is too old into a refusal, and returns any other reply as it is.
 * An old node is known by its missing term, since any node reports feature level 1 after a start.
 */
export function refuseOldNode(reply: Reply, address: string): Reply {
  const { code, fields } = reply;
  if (code !== ErrorCode.Ok || !Array.isArray(fields[MEMBERS_AT]) || fields.length > TERM_AT) {
    return reply;
  }
  const message = `${address} runs Holdfast 0.4.0 or earlier; upgrade the nodes first`;
  return { ...reply, code: ErrorCode.UnsupportedVersion, message, fields: [] };
}

/** Decodes a successful reply to Members. Returns null if it is malformed or has no term. */
export function decodeMembers({ fields: [leaderId, rows, term] }: Reply): Leadership | null {
  if (!isCount(leaderId) || !Array.isArray(rows) || !isCount(term)) return null;
  return { leaderId, members: rows.flatMap((row: unknown) => decodeMember(row) ?? []), term };
}

/** True when the node that answered claims to be the leader. */
export function isLeader(handshake: Handshake | null): boolean {
  return handshake !== null && handshake.leaderId === handshake.nodeId;
}

/** The member that the node believes to be the leader. */
export function leaderOf(handshake: Leadership | null): Member | undefined {
  return handshake?.members.find((member) => member.nodeId === handshake.leaderId);
}

/** An address that no member advertises may be a port-forward or a load balancer. */
export function isAdvertised(handshake: Handshake | null, address: string): boolean {
  return handshake?.members.some((member) => member.address === address) === true;
}

function decodeMember(row: unknown): Member | null {
  const [nodeId, address, role]: readonly unknown[] = Array.isArray(row) ? row : [];
  if (!isCount(nodeId) || typeof address !== 'string') return null;
  return typeof role === 'string' || isCount(role) ? { nodeId, address, role: String(role) } : null;
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}
