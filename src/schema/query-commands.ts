/** The commands that are not written to the log: the handshake, reads, streams and requests. */

import {
  ADDRESS_BYTES_MAX,
  AUDIT_ROWS_DEFAULT,
  AUDIT_ROWS_MAX,
  AUDIT_WAIT_MS_MAX,
  CLIENT_NAME_BYTES_MAX,
  CORRELATION_MAX,
  CREDENTIAL_BYTES_MAX,
  HISTORY_SPANS_MAX,
  LIST_ROWS_DEFAULT,
  LIST_ROWS_MAX,
  NAME_BYTES_MAX,
  NODE_ID_MAX,
  SEARCH_ROWS_DEFAULT,
  SEARCH_ROWS_MAX,
  ZONE_BYTES_MAX,
} from '../limits.js';
import { type CommandDeclaration, needed, optional } from './define.js';
import {
  ACTION,
  ATTRIBUTION,
  EXPIRY,
  NAME,
  NAME_OR_PREFIX,
  NODE_ID,
  REQUEST_BYTES,
  revisionField,
  tokenField,
} from './fields.js';
import { CHECKED_EPOCH, LOCK_NAME, PARTIAL } from './shards/commands.js';

const STALE = optional('stale', 'bool', 'true: answer from this node’s state, which may be old');
const PREFIX = optional('prefix', 'text', 'a prefix of lock names; default: every lock', {
  max: NAME_BYTES_MAX,
});
const CURSOR = optional('cursor', 'bytes', 'next_cursor of the previous page', {
  max: NAME_BYTES_MAX,
  option: 'after',
});
const LIMIT = optional(
  'limit',
  'uint',
  `rows, 1 to ${LIST_ROWS_MAX}; default: ${LIST_ROWS_DEFAULT}`,
  {
    min: 1,
    max: LIST_ROWS_MAX,
    option: 'pageSize',
  },
);
const FROM = optional('revision', 'uint', 'the first revision; default: the next one', { min: 1 });
const SESSION = optional('session', 'id', 'needed when the request is a sequence', { json: null });
const CORRELATION = needed('correlation', 'uint', 'the correlation of the request', {
  min: 1,
  max: CORRELATION_MAX,
});
const ADDRESS = { min: 1, max: ADDRESS_BYTES_MAX };
/** A search cursor is a number, a colon and a name. */
const SEARCH_CURSOR = { max: NAME_BYTES_MAX + 18 };

const READ_POINT = [
  revisionField('the last revision that the answer includes'),
  needed('applied_index', 'uint', 'the last log entry that the answer includes'),
] as const;
const AGE = optional('age_ms', 'uint', 'stale reads: time since the node was last up to date');
const LOCK = optional(
  'lock',
  'array',
  'a lock row with its queue; nil when the lock has no record',
);
const GRANTS_FROM = optional(
  'grants_from',
  'uint',
  'after a restore: cluster time of the first possible grant',
);
const DISABLED = optional('disabled', 'array', 'the rule that disables the lock, if there is one');
const NEXT_CURSOR = optional('next_cursor', 'text', 'nil on the last page');
const LEADER_ID = needed('leader_id', 'uint', 'the leader that the node knows; 0 for none');
const TERM = optional('term', 'uint', 'the node’s Raft term; absent from a node without relay');
const MEMBERS = needed('members', 'array', 'rows of [node_id, "host:port", role]');

/** Numbers that are assigned and not implemented: 2 is for authentication. */
export const RESERVED_COMMANDS: readonly number[] = [2];

export const QUERY_COMMANDS = {
  Hello: {
    number: 1,
    verb: 'self',
    meaning: 'The handshake: the first request on every connection.',
    fields: [
      needed('version_max', 'uint', '1, or 2 if the client can follow a name to another shard', {
        min: 1,
        fault: 'version',
      }),
      optional('client_name', 'text', `at most ${CLIENT_NAME_BYTES_MAX} bytes`, {
        max: CLIENT_NAME_BYTES_MAX,
      }),
      optional('credential', 'bytes', `a bearer token; at most ${CREDENTIAL_BYTES_MAX} bytes`),
      optional('certificate', 'text', 'members only: the forwarded caller’s certificate name', {
        max: CREDENTIAL_BYTES_MAX,
      }),
      optional('as_node', 'bool', 'members only: the requests are the node’s own'),
      optional('renews', 'bool', 'replace only the token; a refusal leaves the connection open'),
      optional('certificate_uris', 'text', 'members only: its URI names, separated by spaces', {
        max: CREDENTIAL_BYTES_MAX,
      }),
      optional('caller_address', 'text', 'members only: the forwarded caller’s IP address', {
        max: 64,
      }),
      optional('replaces', 'text', 'the `connection_key` of a connection that has gone silent', {
        max: 64,
      }),
    ],
    replyFields: [
      needed('version', 'uint', 'the protocol version of this connection'),
      needed('feature_level', 'uint', 'fields above this level are rejected'),
      needed('node_id', 'uint', 'the node that answers'),
      LEADER_ID,
      needed('shard_count', 'uint', '1 unless shards were added'),
      needed('cluster_id', 'id', 'chosen at random at bootstrap'),
      needed('frame_bytes_max', 'uint', 'the largest frame body, in both directions'),
      MEMBERS,
      optional('expires_in_ms', 'uint', 'when the token ends this connection, unless renewed'),
      optional('shard', 'uint', 'the number of this shard; nil if no shard was ever added'),
      TERM,
      optional('connection_key', 'text', 'for `replaces`'),
    ],
  },
  Ping: {
    number: 3,
    verb: 'self',
    meaning: 'Answers at once, with the cluster time that the node has applied.',
    fields: [
      optional(
        'http_caller',
        'uint',
        'only from a node’s gateway: the HTTP caller whose operations without a session follow',
      ),
    ],
    replyFields: [],
  },
  Members: {
    number: 4,
    verb: 'self',
    meaning: 'Returns the members and the leader, as far as this node knows them.',
    fields: [],
    replyFields: [LEADER_ID, MEMBERS, TERM],
  },
  Relay: {
    number: 119,
    verb: 'self',
    meaning:
      'Asks a follower to pass this connection on to the leader. After OK, send hello again: the ' +
      'leader answers it and everything that follows.',
    fields: [],
    replyFields: [],
  },
  SessionAttach: {
    number: 5,
    verb: 'self',
    meaning: 'Binds a session to this connection. The latest binding wins.',
    fields: [needed('session', 'id', 'the session'), needed('secret', 'id', 'its secret')],
    replyFields: [
      ...EXPIRY,
      needed('ended', 'bool', 'true: the session has ended; its results can still be read'),
      optional('expired', 'bool', 'shards: true if this node knows that it was not taken over'),
    ],
  },
  Get: {
    number: 6,
    verb: 'read',
    meaning: 'Returns the holder and the waiters of a lock.',
    fields: [
      NAME,
      STALE,
      optional('at_least_revision', 'uint', 'wait until the answer includes this revision'),
    ],
    replyFields: [LOCK, ...READ_POINT, AGE, DISABLED, GRANTS_FROM],
    http: { method: 'GET', path: '/v1/locks/{name}', answer: 'Lock' },
  },
  List: {
    number: 7,
    verb: 'list',
    meaning: 'Returns a page of the locks that are held or waited for, in byte order of name.',
    fields: [PREFIX, CURSOR, LIMIT, STALE, PARTIAL],
    replyFields: [
      needed('locks', 'array', 'lock rows without queues'),
      NEXT_CURSOR,
      ...READ_POINT,
      AGE,
    ],
    http: { method: 'GET', path: '/v1/locks', answer: 'LockPage' },
  },
  Lookup: {
    number: 8,
    verb: 'self',
    meaning: 'Returns the result of an earlier request of this principal.',
    fields: [
      SESSION,
      needed('request', 'request', 'the request id', REQUEST_BYTES),
      LOCK_NAME,
      CHECKED_EPOCH,
    ],
    replyFields: [
      needed('state', 'text', '"done", "queued", "unknown" or "forgotten"'),
      optional('result', 'reply', 'done and queued: the reply, without its correlation'),
    ],
    http: { method: 'GET', path: '/v1/requests/{request_id}', answer: 'Lookup' },
  },
  Check: {
    number: 9,
    verb: 'read',
    meaning: 'Checks whether a token is a holder’s. A guard at the resource is safer.',
    fields: [NAME, needed('token', 'uint', 'the fencing token to check')],
    replyFields: [
      needed('verdict', 'text', '"current" or "stale"'),
      tokenField('that token if it is current, else the oldest holder’s; 0 when there is none'),
    ],
    http: { method: 'GET', path: '/v1/locks/{name}/check', answer: 'Check', echoesPath: true },
  },
  Status: {
    number: 10,
    verb: 'status',
    meaning: 'Returns the status of this node.',
    fields: [],
    replyFields: [needed('status', 'map', 'role, term, indexes, digest, members and counters')],
  },
  Watch: {
    number: 11,
    verb: 'watch',
    meaning:
      'Streams the events of a lock, or of all locks under a prefix, in order and once each. ' +
      'Replies with code 2 repeat under the same correlation, until unwatch or an error.',
    oneOf: ['name', 'prefix'],
    fields: [
      ...NAME_OR_PREFIX,
      FROM,
      optional('snapshot', 'bool', 'true: begin with the current state; not with revision'),
      PARTIAL,
    ],
    replyFields: [
      needed('events', 'array', 'event rows; empty in a progress notification'),
      revisionField('every event up to this revision has been sent'),
      optional('locks', 'array', 'lock rows, a part of the snapshot; nil after its end'),
    ],
  },
  Unwatch: {
    number: 12,
    verb: 'self',
    meaning: 'Ends a watch of this connection.',
    fields: [CORRELATION],
    replyFields: [],
  },
  Transfer: {
    number: 13,
    verb: 'members',
    meaning: 'Asks the leader to transfer leadership to another node.',
    needsLeader: true,
    fields: [
      needed('node_id', 'uint', 'the new leader, a voter', {
        min: 1,
        range: () => [1, NODE_ID_MAX],
      }),
    ],
    replyFields: [],
    http: { method: 'POST', path: '/v1/cluster/transfer', answer: 'Transfer' },
  },
  Abandon: {
    number: 14,
    verb: 'self',
    meaning:
      'Stops waiting for the result of a queued acquire. Without a session its place lapses, as ' +
      'if the connection had closed. A retry with the same request id resumes it.',
    fields: [
      CORRELATION,
      needed('place', 'uint', 'the revision at which it was queued', { min: 1 }),
    ],
    replyFields: [],
  },
  Audit: {
    number: 15,
    verb: 'audit',
    meaning: 'Returns a page of committed events, each with the operation that caused it.',
    fields: [
      PREFIX,
      FROM,
      optional('limit', 'uint', `events, 1 to ${AUDIT_ROWS_MAX}; default: ${AUDIT_ROWS_DEFAULT}`, {
        min: 1,
        max: AUDIT_ROWS_MAX,
      }),
      optional(
        'wait_ms',
        'uint',
        `time to wait for an event, up to ${AUDIT_WAIT_MS_MAX}; default: 0`,
        {
          max: AUDIT_WAIT_MS_MAX,
        },
      ),
    ],
    replyFields: [
      needed('events', 'array', 'audit rows'),
      needed('next_revision', 'uint', 'the first revision of the next page'),
      needed('oldest_revision', 'uint', 'the oldest revision that this node has'),
      revisionField('the last revision that this node has applied'),
      needed('cluster_id', 'id', 'with a revision, it identifies an event'),
      needed(
        'events_left',
        'uint',
        'how many events of any name follow the page, without those from before the node’s ' +
          'last start or snapshot install; nodes of 0.6.0 omit it',
      ),
    ],
    http: { method: 'GET', path: '/v1/audit', answer: 'AuditPage' },
  },
  Explain: {
    number: 16,
    verb: 'read',
    meaning: 'Explains why a lock is held or free, and what happened to a request or a lease.',
    fields: [
      NAME,
      SESSION,
      optional('request', 'request', 'a request of this principal', REQUEST_BYTES),
      optional('lease', 'id', 'a lease of this principal; default: the request’s', {
        json: 'lease_id',
      }),
    ],
    replyFields: [
      LOCK,
      needed('events', 'array', 'event rows: the latest events of the lock, oldest first'),
      optional('request', 'array', '[state, code, place, token, revision]'),
      optional('lease', 'array', '[state, name or nil, token, deadline, cause, revision]'),
      ...READ_POINT,
      DISABLED,
      optional('said', 'array', 'rows of [revision, command, actor, asked_by, reason]'),
      GRANTS_FROM,
    ],
    http: { method: 'GET', path: '/v1/locks/{name}/explain', answer: 'Explanation' },
  },
  Member: {
    number: 17,
    verb: 'members',
    meaning:
      'Changes the membership by one node: adds a learner, promotes a learner that has caught ' +
      'up, or removes a node. A change that is already in effect succeeds at once. CONFLICT says ' +
      'what prevents it; OVERLOADED says what must finish first.',
    level: 2,
    needsLeader: true,
    fields: [
      ACTION,
      NODE_ID,
      optional('disk_id', 'id', 'add only: the id of the node’s data directory'),
      optional('peer', 'text', 'add only: the address for other nodes, "host:port"', ADDRESS),
      optional('client', 'text', 'add only: the address for clients, "host:port"', ADDRESS),
      optional('zone', 'text', `add only: the failure domain; at most ${ZONE_BYTES_MAX} bytes`, {
        min: 1,
        max: ZONE_BYTES_MAX,
      }),
      ...ATTRIBUTION,
    ],
    replyFields: [revisionField('the revision of the change, or of a state that has it')],
  },
  Inventory: {
    number: 18,
    verb: 'inventory',
    meaning:
      'Returns a page of the cluster’s sessions or waits, or of this node’s connections or ' +
      'watches, whoever owns them. A cursor is valid only on the node that returned it.',
    fields: [
      needed('kind', 'uint', '1 sessions, 2 waits, 3 connections, 4 watches', { json: null }),
      CURSOR,
      LIMIT,
    ],
    replyFields: [
      needed('rows', 'array', 'rows of that kind'),
      NEXT_CURSOR,
      needed('node_id', 'uint', 'the node that answers'),
      ...READ_POINT,
    ],
  },
  NodeReport: {
    number: 25,
    verb: 'status',
    meaning: 'Returns this node’s part of the cluster’s health, without the cost of a digest.',
    fields: [],
    replyFields: [needed('report', 'map', 'role, indexes, counters, version, disk and latencies')],
  },
  Search: {
    number: 26,
    verb: 'list',
    meaning: 'Returns a sorted page of all matching locks, by a scan of this node’s state.',
    fields: [
      PREFIX,
      optional('contains', 'text', 'a part of the name, in upper or lower case', {
        max: NAME_BYTES_MAX,
      }),
      optional('held_by', 'id', 'only locks that this session holds'),
      optional('sort', 'text', 'name (default), waiters, age or expiry', { max: 16 }),
      optional('descending', 'bool', 'true: the greatest first'),
      optional('after', 'text', 'a next_cursor', SEARCH_CURSOR),
      optional('before', 'text', 'a previous_cursor', SEARCH_CURSOR),
      optional('limit', 'uint', `rows, 1 to ${SEARCH_ROWS_MAX}; default: ${SEARCH_ROWS_DEFAULT}`, {
        min: 1,
        max: SEARCH_ROWS_MAX,
        option: 'pageSize',
      }),
      optional('name', 'text', 'instead of a scan: this lock, with its queue and rule', {
        min: 1,
        max: NAME_BYTES_MAX,
      }),
    ],
    replyFields: [
      needed('locks', 'array', 'lock rows; their queues are empty unless a name was given'),
      needed(
        'owners',
        'array',
        'per lock, [session, principal_name] of holder, waiters, other holders',
      ),
      needed('total', 'uint', 'the matching locks'),
      needed('offset', 'uint', 'those before this page'),
      optional('previous_cursor', 'text', 'nil on the first page'),
      NEXT_CURSOR,
      ...READ_POINT,
      AGE,
      DISABLED,
    ],
    http: { method: 'GET', path: '/v1/search/locks', answer: 'SearchPage' },
  },
  SessionLeases: {
    number: 28,
    verb: 'self',
    meaning: 'Returns a page of a session’s leases with their ids, by token, as after a take-over.',
    fields: [
      needed('session', 'id', 'the session', { json: 'session_id' }),
      needed('secret', 'id', 'its secret', { json: null }),
      optional('after_token', 'uint', 'next_token of the previous page'),
    ],
    replyFields: [
      needed('leases', 'array', 'rows of [lease, names, ttl_ms, holder row]'),
      optional('next_token', 'uint', 'nil on the last page'),
      optional('parts', 'bytes', 'shards: each `part` that session_renew was given, if any'),
    ],
    http: { method: 'GET', path: '/v1/sessions/{session_id}/leases', answer: 'SessionLeases' },
  },
  Clients: {
    number: 27,
    verb: 'inventory',
    meaning: 'Returns the name and address of the client that each session is attached to.',
    needsLeader: true,
    fields: [
      optional('session_ids', 'text', `up to ${SEARCH_ROWS_MAX}, separated by commas`, {
        max: SEARCH_ROWS_MAX * 33,
      }),
    ],
    replyFields: [needed('clients', 'map', 'the attached sessions among them')],
    http: { method: 'GET', path: '/v1/admin/clients', answer: 'Clients' },
  },
  DisabledNames: {
    number: 116,
    verb: 'disable',
    meaning: 'Returns the disabled names and prefixes that the caller may enable, oldest first.',
    fields: [PREFIX],
    replyFields: [needed('answer', 'map', 'disabled, cluster_time')],
    http: { method: 'GET', path: '/v1/admin/disabled', answer: 'DisabledNames' },
  },
  History: {
    number: 120,
    verb: 'audit',
    meaning:
      'Returns a part of the holds and waits that overlap a range of time, from this node’s ' +
      'history. The six fields before `limit` are those of the previous part’s `next`.',
    oneOf: ['name', 'prefix'],
    fields: [
      ...NAME_OR_PREFIX,
      needed('since_ms', 'uint', 'the start of the range, in ms since 1970'),
      optional('until_ms', 'uint', 'its end; default: the end of the log'),
      optional('revision', 'uint', 'the first revision of an entry; default: the range’s start'),
      optional('is_open', 'bool', 'true: the spans that are open before that entry'),
      optional('skip', 'uint', 'the spans at that place that were returned already'),
      optional('after_revision', 'uint', 'leave out spans that began up to this revision'),
      optional('scope', 'uint', 'a checksum of the names that the caller could see'),
      optional('job', 'uint', 'the replay that the node has kept at that place'),
      optional('limit', 'uint', `spans, 1 to ${HISTORY_SPANS_MAX}, the default`, {
        min: 1,
        max: HISTORY_SPANS_MAX,
      }),
    ],
    replyFields: [
      needed(
        'answer',
        'map',
        'state (more, done, busy, lacks or stale), spans, next, next_ms, created_ms, ' +
          'is_sole_owner, removed_shards',
      ),
    ],
  },
  Usage: {
    number: 121,
    verb: 'inventory',
    meaning: 'Returns a page of the principals with what each holds, and the quotas that apply.',
    fields: [CURSOR],
    replyFields: [needed('answer', 'map', 'principals, next_cursor')],
  },
} as const satisfies Record<string, CommandDeclaration>;
