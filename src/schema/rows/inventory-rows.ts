/** The rows of the inventory. They contain no secrets, lease ids or request ids. */
import { defineRow, derived, element } from './define.js';
import {
  CLAIM,
  EXPIRY,
  LAST_RENEWED,
  LOCK_NAME,
  METADATA,
  NAME_OR_PREFIX,
  PRINCIPAL,
  QUEUED,
  READ_AT,
  UNTIL,
} from './lock-rows.js';

/** The client at the other end of a connection. */
export const CALLER = defineRow([
  derived('node', 'uint', 'the node that has the connection', {
    view: 'nodeId',
    derive: (_row, { nodeId }) => nodeId,
  }),
  element('connection', 'uint', 'its number, counted from the start of that node'),
  element('address', 'string', 'an IP address, or "http" or "websocket" for the HTTP port'),
  element('client_name', 'text', 'the name from the client’s handshake', { isNullable: true }),
  PRINCIPAL,
]);

/** The rows by the name of their kind. */
export const INVENTORY_ROWS = {
  sessions: defineRow([
    element('session_id', 'id', 'the id of the session', { key: 'id' }),
    element('ttl_ms', 'uint', 'its time to live'),
    LAST_RENEWED,
    ...EXPIRY,
    element('has_leases', 'bool', 'true if it holds a lock; explain names the latest ones'),
    PRINCIPAL,
    METADATA,
    READ_AT,
  ]),
  waits: defineRow([
    LOCK_NAME,
    ...QUEUED,
    derived('waited_ms', 'uint', 'how long it has waited', {
      view: null,
      derive: ({ since }, { nowMs }) => nowMs - Number(since),
    }),
    UNTIL,
    element('session_id', 'id', 'its session, if it has one', {
      key: 'session',
      view: 'sessionId',
      isNullable: true,
    }),
    PRINCIPAL,
    ...CLAIM,
    READ_AT,
  ]),
  connections: defineRow([
    ...CALLER.properties,
    element('unanswered', 'uint', 'its requests that are not decided yet'),
    element('waits', 'uint', 'its queued acquires'),
    element('watches', 'uint', 'its watches'),
    element('unsent_bytes', 'uint', 'the bytes that are buffered for the client'),
  ]),
  watches: defineRow([
    ...CALLER.properties,
    ...NAME_OR_PREFIX,
    element('next_revision', 'uint', 'every event below this revision has been sent'),
    element('blocked', 'bool', 'true while the client reads too slowly', { key: 'isBlocked' }),
  ]),
} as const;
