/** Answers the queries whose reply is one map. Most are about principals, roles and settings. */

import { byteText, textBytes } from '../../collections/byte-text.js';
import type { AccessTable } from '../../core/locks/access/access-table.js';
import { administratorsOf } from '../../core/locks/access/change.js';
import { isEncryptionRequired } from '../../core/locks/access/encryption-rule.js';
import {
  type AccessRecords,
  POLICY_LIMITS,
  QUOTA_LIMITS,
  type Rule,
  TOKEN_ID_DIGITS,
  type TokenRecord,
} from '../../core/locks/access/records.js';
import { type Condition, conditionsOf } from '../../schema/binding-claims.js';
import { CommandKind } from '../../schema/commands.js';
import { snakeCase } from '../../schema/define.js';
import { OutcomeCode } from '../../schema/errors.js';
import { SESSION_RESULTS_DEFAULT } from '../../schema/settings.js';
import { ADMIN_ROLE, ANONYMOUS } from '../../schema/verbs.js';
import { encodeFields } from '../../wire/client/reply.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import type { PackValue } from '../../wire/msgpack/writer.js';
import { rightsOf } from '../access/authorize.js';
import type { PendingRead } from '../connections/connection.js';
import { subjectOfCredential } from '../connections/identity.js';
import { finishReply } from '../connections/replies.js';
import { ADMIN_RULES, hasPrefix } from '../connections/rights.js';
import { ACCESS_PAGE_BYTES } from '../limits.js';
import type { ReadContext } from './context.js';
import { clockMs } from './node-report.js';
import { quotaUse, usageOf } from './quota-use.js';
import { configPage, shardMap, shardStatus } from './shard-reads.js';
import { readSyncStatus } from './sync-status.js';
import { top } from './top.js';

type Answer = { readonly [name: string]: PackValue };

function shown(byteString: string): string {
  return decodeText(textBytes(byteString));
}

function rulesJson(rules: readonly Rule[]): PackValue {
  return rules.map(({ prefix, verbs }) => ({ prefix: shown(prefix), verbs }));
}

function tokensJson(access: AccessTable, tokens: readonly TokenRecord[] = []): PackValue {
  return tokens.map(({ hash, expiresAt }) => {
    const id = hash.slice(0, TOKEN_ID_DIGITS);
    return {
      token_id: id,
      expires_at: expiresAt || null,
      last_used_at: access.get('use', id) ?? null,
    };
  });
}

/** The records after the cursor, in the order of their names, up to ACCESS_PAGE_BYTES. */
function page<Kind extends 'principal' | 'role' | 'quota' | 'binding'>(
  access: AccessTable,
  { query }: PendingRead,
  kind: Kind,
  rowOf: (name: string, record: AccessRecords[Kind]) => PackValue,
): { rows: PackValue[]; next: string | null } {
  const cursor = byteText(query.cursor, 0, query.cursor.length);
  const names = [...access.all(kind).keys()].filter((name) => name > cursor).sort();
  const rows: PackValue[] = [];
  let bytes = 0;
  for (const name of names) {
    rows.push(rowOf(name, access.get(kind, name) as AccessRecords[Kind]));
    bytes += name.length + (access.texts[`${kind}/${name}`]?.length ?? 0);
    if (bytes >= ACCESS_PAGE_BYTES && rows.length < names.length)
      return { rows, next: shown(name) };
  }
  return { rows, next: null };
}

function whoAmI({ access }: ReadContext, { connection }: PendingRead): Answer {
  const { kind, name, tenant, roles, rights } = connection.identity;
  const { tokenHash } = connection.credential;
  // The rules of 16 large roles are below 200 KiB, and so fit a frame.
  return {
    auth_enabled: !access.identities.isOpen,
    principal: name,
    number: connection.principal,
    tenant: tenant || null,
    roles,
    rules: rulesJson(rights.rules),
    token_id: kind === 'named' ? (tokenHash?.slice(0, TOKEN_ID_DIGITS) ?? null) : null,
    subject: kind === 'named' ? subjectOfCredential(connection.credential) : null,
  };
}

function tlsOf(access: AccessTable): string {
  return access.cluster.isTlsRequired ? 'required' : 'optional';
}

function authStatus({ machine: { access } }: ReadContext): Answer {
  const administrators = administratorsOf(access).slice(0, ADMINISTRATORS_SHOWN_MAX);
  return {
    auth_enabled: access.cluster.isAuthEnabled,
    anonymous_role: access.cluster.anonymousRole || null,
    tls: tlsOf(access),
    administrators: administrators.map((principal) => {
      return { principal, tokens: tokensJson(access, access.get('principal', principal)?.tokens) };
    }),
  };
}

function principals({ machine }: ReadContext, read: PendingRead): Answer {
  const { rows, next } = page(machine.access, read, 'principal', (principal, record) => {
    const { number, tenant, roles, login = 'any' } = record;
    const tokens = tokensJson(machine.access, record.tokens);
    const { leases, waits, sessions, freeResults, sessionResults } = machine.usage.of(number);
    const usage = { leases, waits, sessions, results: freeResults + sessionResults };
    return { principal, number, tenant: tenant || null, roles, tokens, usage, login };
  });
  return { principals: rows, next_cursor: next };
}

function usage({ machine }: ReadContext, read: PendingRead): Answer {
  const { rows, next } = page(machine.access, read, 'principal', (name) => usageOf(machine, name));
  if (read.query.cursor.length === 0) rows.unshift(usageOf(machine, ANONYMOUS));
  return { principals: rows, next_cursor: next };
}

function roles({ machine }: ReadContext, read: PendingRead): Answer {
  const rowOf = (role: string, { rules }: AccessRecords['role']): PackValue => {
    return { role, rules: rulesJson(rules) };
  };
  const { rows, next } = page(machine.access, read, 'role', rowOf);
  if (read.query.cursor.length === 0) rows.unshift(rowOf(ADMIN_ROLE, { rules: ADMIN_RULES }));
  return { roles: rows, next_cursor: next };
}

function issuers({ machine, access }: ReadContext): Answer {
  const all = [...machine.access.all('issuer')].sort(([a], [b]) => (a < b ? -1 : 1));
  return {
    issuers: all.map(([name, record]) => {
      const { keyIds = [], fault = '' } = access.port.verifier?.statusOf(record) ?? {};
      return {
        issuer_name: name,
        issuer: shown(record.issuer),
        audience: shown(record.audience),
        jwks_url: shown(record.jwksUrl) || null,
        key_ids: keyIds,
        fetch_error: fault || null,
      };
    }),
  };
}

function claimsJson(conditions: readonly Condition[]): Answer {
  const claims = conditions.map(({ claim, value, byPrefix }) => {
    return { claim: shown(claim), value: shown(value), by_prefix: byPrefix };
  });
  return claims.length > 1 ? { claims } : {};
}

function bindings({ machine }: ReadContext, read: PendingRead): Answer {
  const { rows, next } = page(machine.access, read, 'binding', (_, binding) => ({
    principal: binding.principal,
    issuer_name: binding.issuer || null,
    claim: shown(binding.claim) || null,
    value: shown(binding.value),
    by_prefix: binding.byPrefix,
    ...claimsJson(conditionsOf(binding)),
  }));
  return { bindings: rows, next_cursor: next };
}

function quotas({ machine }: ReadContext, read: PendingRead): Answer {
  const used = quotaUse(machine);
  const { rows, next } = page(machine.access, read, 'quota', (name, quota) => {
    const at = name.indexOf(':');
    const limits = Object.fromEntries(QUOTA_LIMITS.map((limit) => [limit, quota[limit] ?? null]));
    const [scope, subject] = [name.slice(0, at), shown(name.slice(at + 1))];
    return { scope, subject, ...limits, used: used.get(name) ?? null };
  });
  return { quotas: rows, next_cursor: next };
}

function policies({ machine }: ReadContext): Answer {
  const all = [...machine.access.all('policy')].sort(([a], [b]) => (a < b ? -1 : 1));
  return {
    policies: all.map(([prefix, policy]) => {
      const limits = POLICY_LIMITS.map((limit) => [snakeCase(limit), policy[limit] ?? null]);
      const { revision, fencing = null } = policy;
      return { prefix: shown(prefix), revision, ...Object.fromEntries(limits), fencing };
    }),
  };
}

/** There are at most 256 rules, so they fit a frame. */
function disabledNames(state: ReadContext, { connection, query }: PendingRead): Answer {
  const prefixes = rightsOf(state, connection).within('disable', query.name);
  const rules = state.machine.readRules();
  return {
    disabled: rules
      .filter(({ name }) => prefixes.some((prefix) => hasPrefix(name, prefix)))
      .map(({ name, isPrefix, revision, since, principal, actor, reason }) => ({
        name: decodeText(name),
        is_prefix: isPrefix,
        revision,
        since,
        principal,
        asked_by: actor ? decodeText(actor) : null,
        reason: reason ? decodeText(reason) : null,
      })),
    cluster_time: Math.max(state.machine.now, clockMs(state)),
  };
}

function settings({ machine }: ReadContext): Answer {
  const { access } = machine;
  const sessionResultsMax = access.cluster.sessionResultsMax || SESSION_RESULTS_DEFAULT;
  const encryption = isEncryptionRequired(access) ? 'required' : 'optional';
  return { settings: { tls: tlsOf(access), ...machine.settings, sessionResultsMax, encryption } };
}

function syncStatus(state: ReadContext, { connection }: PendingRead): Answer {
  const status = readSyncStatus(state, rightsOf(state, connection));
  state.reads.rowsScanned = status.peers.length * state.machine.access.all('change').size;
  return status;
}

/** This many administrators fit into one frame, with their tokens. */
const ADMINISTRATORS_SHOWN_MAX = 500;

const READERS = new Map<number, (state: ReadContext, read: PendingRead) => Answer>([
  [CommandKind.WhoAmI, whoAmI],
  [CommandKind.AuthStatus, authStatus],
  [CommandKind.Principals, principals],
  [CommandKind.Issuers, issuers],
  [CommandKind.Bindings, bindings],
  [CommandKind.Roles, roles],
  [CommandKind.Quotas, quotas],
  [CommandKind.Policies, policies],
  [CommandKind.SettingsGet, settings],
  [CommandKind.ShardMap, shardMap],
  [CommandKind.ShardStatus, shardStatus],
  [CommandKind.ShardConfig, (state, { query }) => configPage(state, query.position)],
  [CommandKind.ShardSyncStatus, syncStatus],
  [CommandKind.Top, top],
  [CommandKind.Usage, usage],
  [CommandKind.DisabledNames, disabledNames],
]);

/** Returns false if the query is of another kind. */
export function answerAccessRead(state: ReadContext, read: PendingRead): boolean {
  const { connection, correlation, query } = read;
  const answer = READERS.get(query.command)?.(state, read);
  if (answer === undefined) return false;
  encodeFields(connection.beginItem(), correlation, OutcomeCode.Ok, state.machine.now, [answer]);
  finishReply(state, connection);
  return true;
}
