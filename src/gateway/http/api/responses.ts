/** Converts binary protocol replies into the JSON of each HTTP route. */

import { Commands } from '../../../schema/commands.js';
import type { CommandRow, FieldRow } from '../../../schema/define.js';
import { codeName, ErrorCode } from '../../../schema/errors.js';
import { auditPageOf } from '../../../views/audit-json.js';
import type { Json } from '../../../views/event-json.js';
import { explanationOf } from '../../../views/explain/lock.js';
import { fieldsJson } from '../../../views/fields-json.js';
import { inventoryPageOf, otherPartsOf, sessionLeasesOf } from '../../../views/inventory-json.js';
import {
  countAt,
  listAt,
  listedLockJson,
  lockJson,
  ruleJson,
  unusedLockRow,
} from '../../../views/lock-json.js';
import { searchPageOf } from '../../../views/search-json.js';
import { isInventoryKind } from '../../../wire/client/inventory.js';
import type { Reply } from '../../../wire/client/reply-decoder.js';
import { echoedBy, mayBeReplay, type Route } from './route.js';

/** What every answer to a request with a sequence repeats. Each session has a sequence 1. */
export interface Sequenced {
  readonly sequence: number;
  readonly session_id: string;
}

/** The request's path parameter and idempotency key. */
export interface Asked {
  /** Path parameter: lock name, lease id, session id or request id. */
  readonly subject: string;
  /** Lease id of proclaim and resign. */
  readonly leaseId: string;
  /** Node id of a transfer, 0 for none. */
  readonly nodeId: number;
  readonly key: string;
  readonly sequenced?: Sequenced | null;
  /** Members of a flat response that come from the gateway. */
  readonly more?: Json | undefined;
}

/** Decodes 32 hexadecimal digits. Returns null for any other text. */
export function bytesOfHex(text: string): Uint8Array | null {
  if (text.length !== 32) return null;
  const bytes = new Uint8Array(16);
  for (let at = 0; at < 16; at += 1) {
    const byte = (digitAt(text, 2 * at) << 4) | digitAt(text, 2 * at + 1);
    if (byte < 0) return null;
    bytes[at] = byte;
  }
  return bytes;
}

/** A table, because the CPU cannot predict branches on the digits of a random id. */
const DIGIT_BY_CODE = Int8Array.from({ length: 128 }, (_, code) =>
  '0123456789abcdef'.indexOf(String.fromCharCode(code).toLowerCase()),
);

/** -1 for a character that is no hexadecimal digit. */
function digitAt(text: string, at: number): number {
  return DIGIT_BY_CODE[text.charCodeAt(at)] ?? -1;
}

const BEST_EFFORT_AT = Commands.Acquire.replyFields.findIndex(({ name }) => name === 'best_effort');

/** Flat reply fields as JSON. A replay's cluster time is old, so it gives no `expires_in_ms`. */
function flatJson(
  fields: readonly FieldRow[],
  reply: Reply,
  values = reply.fields,
  from = 0,
  json: Record<string, unknown> = {},
): Json {
  fieldsJson(fields, values, from, json);
  if ('ttl_ms' in json && !reply.isReplay) {
    const nowMs = Math.max(0, reply.clusterTimeMs);
    json['expires_in_ms'] = Math.max(0, Number(json['expires_at']) - nowMs);
  }
  if (fields === Commands.Acquire.replyFields) {
    json['fencing'] = values[from + BEST_EFFORT_AT] === 1 ? 'best-effort' : 'required';
  }
  // Empty metadata is shown as null, as in a get.
  if (json['metadata'] === '') json['metadata'] = null;
  return json;
}

/** The response of a command whose reply is flat. json-schemas.ts derives its schema alike. */
function flatAnswer(route: Route, command: CommandRow, reply: Reply, asked: Asked): Json {
  const echoed = echoedBy(route);
  const json: Record<string, unknown> = {};
  if (echoed !== '')
    json[echoed] = asked.leaseId !== '' && echoed === 'lease_id' ? asked.leaseId : asked.subject;
  if (route.confirms !== undefined) json[route.confirms] = true;
  flatJson(command.replyFields, reply, reply.fields, 0, json);
  if (asked.more !== undefined) Object.assign(json, asked.more);
  json['cluster_time'] = reply.clusterTimeMs;
  if (mayBeReplay(command)) json['replay'] = reply.isReplay;
  if (route.isNamed) json['request_id'] = asked.key;
  return Object.assign(json, asked.sequenced);
}

/** The members of a grant that do not come from its request. */
export function grantOf(reply: Reply): Json {
  return { ...flatJson(Commands.Acquire.replyFields, reply), cluster_time: reply.clusterTimeMs };
}

function readPointOf(reply: Reply, at: number): Json {
  const age = reply.fields[at + 2];
  return {
    revision: countAt(reply.fields, at),
    applied_index: countAt(reply.fields, at + 1),
    cluster_time: reply.clusterTimeMs,
    ...(typeof age === 'number' ? { age_ms: age } : {}),
  };
}

function lockOf(reply: Reply, asked: Asked): Json {
  const row = reply.fields[0];
  const grantsFrom = countAt(reply.fields, 5);
  const grace = grantsFrom === 0 ? null : { grace_ms_left: grantsFrom - reply.clusterTimeMs };
  const point = { ...grace, ...readPointOf(reply, 1) };
  const lock = lockJson(row ?? unusedLockRow(asked.subject), reply.clusterTimeMs);
  const revision = row ? lock.last_revision : null;
  return { ...lock, last_revision: revision, disabled: ruleJson(reply.fields[4]), ...point };
}

function pageOf(reply: Reply): Json {
  const now = reply.clusterTimeMs;
  return {
    locks: listAt(reply.fields, 0).map((row) => listedLockJson(row, now)),
    next_cursor: typeof reply.fields[1] === 'string' ? reply.fields[1] : null,
    ...readPointOf(reply, 2),
  };
}

function electionOf(reply: Reply, asked: Asked): Json {
  const row = reply.fields[0];
  const now = reply.clusterTimeMs;
  return {
    name: asked.subject,
    leader: leaderOf(row, now),
    candidates: row ? listedLockJson(row, now).waiters : 0,
    revision: countAt(reply.fields, 1),
    cluster_time: now,
  };
}

/** An election's leader, from the row of its lock. */
export function leaderOf(lock: unknown, now: number): Json | null {
  const holder: Json | null = lock ? listedLockJson(lock, now).holder : null;
  if (holder === null) return null;
  const { metadata, metadata_base64, fencing_token, since, expires_at, expires_in_ms } = holder;
  const bytes = metadata_base64 !== undefined && { value_base64: metadata_base64 };
  return { value: metadata, ...bytes, fencing_token, since, expires_at, expires_in_ms };
}

/** A stored reply does not name its command, so these are told apart by their field counts. */
const STORED_COMMANDS = [Commands.Acquire, Commands.ForceRelease, Commands.SessionOpen];

function lookupOf(reply: Reply, asked: Asked): Json {
  const state = String(reply.fields[0]);
  const head = { request_id: asked.subject, state, cluster_time: reply.clusterTimeMs };
  const stored = reply.fields[1];
  if (!Array.isArray(stored)) return head;
  const code = countAt(stored, 0);
  const named = { ...head, code: codeName(code) };
  if (code === ErrorCode.Queued) return { ...named, place: countAt(stored, 3) };
  if (code !== ErrorCode.Ok) return named;
  const count = stored.length - 3;
  const command = STORED_COMMANDS.find(({ replyFields }) => {
    const needed = replyFields.filter(({ isNeeded }) => isNeeded);
    return count === replyFields.length || count === needed.length;
  });
  return command ? { ...named, ...flatJson(command.replyFields, reply, stored, 3) } : named;
}

function cancellationOf(reply: Reply, asked: Asked): Json {
  const cause = countAt(reply.fields, 0);
  return {
    request_id: asked.sequenced ? '' : asked.subject,
    ...asked.sequenced,
    cancelled: cause === ErrorCode.Cancelled,
    code: codeName(cause),
    ...(reply.fields.length > 1
      ? flatJson(Commands.Acquire.replyFields, reply, reply.fields, 1)
      : {}),
    cluster_time: reply.clusterTimeMs,
  };
}

function leasePageOf(reply: Reply, asked: Asked): Json {
  return {
    session_id: asked.subject,
    leases: sessionLeasesOf(reply),
    next_token: reply.fields[1] ?? null,
    ...otherPartsOf(reply),
    cluster_time: reply.clusterTimeMs,
  };
}

/** The routes whose response is more than the flat fields of the reply. */
const STRUCTURED: Readonly<Record<string, (reply: Reply, asked: Asked) => Json>> = {
  get: lockOf,
  list: pageOf,
  search: searchPageOf,
  lookup: lookupOf,
  cancel: cancellationOf,
  'session-leases': leasePageOf,
  election: electionOf,
  audit: auditPageOf,
  explain: (reply, asked) => explanationOf(reply, asked.subject),
  transfer: (_reply, asked) => ({ node_id: asked.nodeId, asked: true }),
};

/** The JSON of a successful reply. */
export function answerOf(route: Route, reply: Reply, asked: Asked): Json {
  const { id, command } = route;
  if (command === Commands.Inventory && isInventoryKind(id)) return inventoryPageOf(id, reply);
  const structured = STRUCTURED[id];
  if (structured !== undefined) return structured(reply, asked);
  if (command === undefined) throw new Error(`http: no answer for route ${id}`);
  if (command.replyFields[0]?.type === 'map') return reply.fields[0] as Json;
  return flatAnswer(route, command, reply, asked);
}
