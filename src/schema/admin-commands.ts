/** The logged commands of operators and guards, and those that nodes write for them. */

import { GUARD_KIND_BYTES_MAX, MEMBERS_BYTES_MAX, METADATA_BYTES_MAX } from '../limits.js';
import { type CommandDeclaration, needed, optional } from './define.js';
import {
  ACTION,
  ATTRIBUTION,
  HOLDER,
  NAME,
  NAME_OR_PREFIX,
  NODE_ID,
  revisionField,
  tokenField,
} from './fields.js';
import { NOT_AFTER } from './not-after.js';
import { CHECKED_EPOCH } from './shards/commands.js';

const ADMIN = { isAdmin: true, request: 'free', session: 'forbidden', priority: 'high' } as const;

export const ADMIN_COMMANDS = {
  Settings: {
    number: 41,
    verb: 'settings',
    meaning: 'Changes the replicated settings.',
    isInternal: true,
    fields: [needed('settings', 'array', 'pairs of [setting, value]')],
    replyFields: [],
  },
  ForceRelease: {
    ...ADMIN,
    number: 42,
    verb: 'force',
    meaning:
      'Ends the named lease of a lock, or else all its leases and delays, and grants the next ' +
      'waiter in the same entry. A set ends whole. CONFLICT if there is nothing of the kind.',
    fields: [
      NAME,
      optional('lease', 'id', 'the lease to end, by its id', { json: 'lease_id' }),
      optional('token', 'uint', 'the lease to end, by its token', { json: 'fencing_token' }),
      ...ATTRIBUTION,
      CHECKED_EPOCH,
    ],
    replyFields: [
      revisionField('the barrier token, above the token of the lease that ended', 'barrier_token'),
      ...HOLDER,
    ],
    http: {
      method: 'POST',
      path: '/v1/admin/locks/{name}/force-release',
      answer: 'ForcedRelease',
      echoesPath: true,
    },
  },
  Disable: {
    ...ADMIN,
    number: 43,
    verb: 'disable',
    meaning:
      'Rejects new acquires of a lock, or of all locks under a prefix, with DISABLED. The holder ' +
      'and the queue stay. At most 256 names and prefixes can be disabled.',
    addsState: true,
    oneOf: ['name', 'prefix'],
    fields: [...NAME_OR_PREFIX, ...ATTRIBUTION],
    replyFields: [revisionField('the revision since which it is disabled')],
    http: { method: 'POST', path: '/v1/admin/disable', answer: 'AdminChange' },
  },
  Enable: {
    ...ADMIN,
    number: 44,
    verb: 'disable',
    meaning: 'Reverts a disable of exactly this name or prefix.',
    oneOf: ['name', 'prefix'],
    fields: [...NAME_OR_PREFIX, ...ATTRIBUTION, NOT_AFTER],
    replyFields: [revisionField('the revision of the change; 0 when nothing was disabled')],
    http: { method: 'POST', path: '/v1/admin/enable', answer: 'AdminChange' },
  },
  ExpireSession: {
    ...ADMIN,
    number: 45,
    verb: 'expire',
    meaning: 'Ends a session with its waits and leases, whoever owns it.',
    fields: [needed('target', 'id', 'the session', { json: 'session_id' }), ...ATTRIBUTION],
    replyFields: [revisionField('the revision at which it ended')],
    http: { method: 'POST', path: '/v1/admin/sessions/{session_id}/expire', answer: 'AdminChange' },
  },
  ReportRefusal: {
    ...ADMIN,
    number: 46,
    verb: 'report',
    meaning: 'Reports that a guard rejected stale tokens. It shows in events, audit and metrics.',
    priority: 'normal',
    addsState: true,
    fields: [
      NAME,
      tokenField('the token that was rejected'),
      needed('mark', 'uint', 'the highest token that the resource had seen'),
      needed('refusals', 'uint', 'the number of rejections since the last report', { min: 1 }),
      optional('guard', 'text', `the kind of guard; at most ${GUARD_KIND_BYTES_MAX} bytes`, {
        min: 1,
        max: GUARD_KIND_BYTES_MAX,
      }),
      CHECKED_EPOCH,
    ],
    replyFields: [revisionField('the revision of the event')],
    http: { method: 'POST', path: '/v1/admin/refusals', answer: 'AdminChange' },
  },
  ShortenGrace: {
    ...ADMIN,
    number: 47,
    level: 5,
    verb: 'expire',
    meaning:
      'Shortens or ends the grace period of a restore. It never lengthens or starts one. Holders ' +
      'from before the restore may still believe that they hold their locks.',
    fields: [needed('grace_ms', 'uint', 'the most that may be left; 0 ends it'), ...ATTRIBUTION],
    replyFields: [
      revisionField('the revision of the change; 0 when no more than that was left'),
      needed('grace_ms_left', 'uint', 'what is left of the grace period', { from: 'ttlMs' }),
    ],
    http: { method: 'POST', path: '/v1/admin/shorten-grace', answer: 'GraceChange' },
  },
  ChangeMembers: {
    number: 61,
    verb: 'members',
    meaning: 'The entry that the leader writes for a `member` request.',
    level: 2,
    isAdmin: true,
    isInternal: true,
    fields: [
      needed('members', 'bytes', 'the membership record after the change', {
        min: 1,
        max: MEMBERS_BYTES_MAX,
      }),
      ACTION,
      NODE_ID,
      ...ATTRIBUTION,
    ],
    replyFields: [revisionField('the revision of the change')],
  },
  Restored: {
    number: 62,
    verb: 'backup',
    meaning: 'The first entry after a restore, written by the restore itself.',
    isAdmin: true,
    isInternal: true,
    fields: [
      needed('reason', 'bytes', 'what was restored, by whom and why', {
        min: 1,
        max: METADATA_BYTES_MAX,
      }),
    ],
    replyFields: [],
  },
} as const satisfies Record<string, CommandDeclaration>;
