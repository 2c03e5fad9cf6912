/**
 * Decides whether a caller may run a command, by the command's verb in the schema. The decision
 * depends only on the request and the caller's rights, so a refusal says nothing about any lock.
 */
import { assert } from '../../collections/assert.js';
import { type Command, PRINCIPAL_BUILT_IN } from '../../core/locks/command.js';
import { CommandKind } from '../../schema/commands.js';
import type { CommandRow } from '../../schema/define.js';
import { ErrorCode } from '../../schema/errors.js';
import { RequestKind } from '../../schema/flat-fields.js';
import { ErrorReason } from '../../schema/reasons.js';
import { VERB_ROWS, type Verb } from '../../schema/verbs.js';
import { UNNAMED_LOCK } from '../../views/explain/question.js';
import type { Query } from '../../wire/client/query.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import type { Connection } from '../connections/connection.js';
import type { Identity } from '../connections/identity.js';
import { replyRefusal } from '../connections/replies.js';
import { ALL_RIGHTS, type Rights } from '../connections/rights.js';
import type { AccessContext } from './context.js';
import { type LoginRefusal, UNAUTHENTICATED_MESSAGE } from './logins.js';

/** A caller needs these commands to keep or end a lease whose id or session secret it has. */
const HOLDER_COMMANDS: ReadonlySet<number> = new Set([
  CommandKind.Ping,
  CommandKind.Members,
  CommandKind.Relay,
  CommandKind.Abandon,
  CommandKind.SessionAttach,
  CommandKind.SessionRenew,
  CommandKind.SessionClose,
  CommandKind.Acknowledge,
  CommandKind.Renew,
  CommandKind.Release,
  CommandKind.Downgrade,
]);

/** The internal commands that any member may send to the leader. */
const NODE_COMMANDS: ReadonlySet<number> = new Set([
  CommandKind.Note,
  CommandKind.TokensUsed,
  CommandKind.AuthInit,
]);

/** These two queries carry their own credential. */
export function needsNoHello(kind: number): boolean {
  return kind === CommandKind.Hello || kind === CommandKind.ShardExchange;
}

export function rightsOf({ access }: AccessContext, { identity }: Connection): Rights {
  return access.identities.isOpen ? ALL_RIGHTS : identity.rights;
}

/** Checks the verb of a request that has no lock name. */
export function hasVerb({ kind, rights }: Identity, verb: Verb): boolean {
  return verb === 'self' ? kind !== 'holder' && kind !== 'nobody' : rights.has(verb);
}

export function mayRunCommand(
  state: AccessContext,
  { identity }: Connection,
  row: CommandRow,
  command: Command,
): boolean {
  assert(row.number === command.kind, 'a command is authorized by its own verb');
  if (row.isInternal) return identity.kind === 'node' && NODE_COMMANDS.has(row.number);
  if (state.access.identities.isOpen) return true;
  const { nameOffset, kind } = command;
  if (nameOffset >= 0) return allowsNames(identity.rights, row.verb, command);
  if (identity.kind === 'holder') {
    return HOLDER_COMMANDS.has(kind) || (kind === CommandKind.Cancel && command.hasSession);
  }
  if (kind === CommandKind.Renew || kind === CommandKind.SessionRenew) {
    return identity.kind !== 'nobody' && mayRenew(state, identity, command);
  }
  if (kind === CommandKind.Cancel && command.lockNameOffset >= 0) {
    return identity.rights.allows(
      'read',
      command.bytes,
      command.lockNameOffset,
      command.lockNameBytes,
    );
  }
  if (kind === CommandKind.Upgrade) return mayLock(state, identity, command);
  return hasVerb(identity, row.verb);
}

/** A set needs the verb on every name. */
function allowsNames(rights: Rights, verb: Verb, command: Command): boolean {
  const { bytes, nameCount } = command;
  assert(nameCount >= 1, 'a command with a name is checked on at least one name');
  for (let at = 0; at < nameCount; at += 1) {
    if (!rights.allows(verb, bytes, command.nameOffsetAt(at), command.nameBytesAt(at)))
      return false;
  }
  return true;
}

/** True if the caller may lock the names of the command's lease, or any name if it has ended. */
function mayLock(
  { machine }: AccessContext,
  { principal, rights }: Identity,
  command: Command,
): boolean {
  const { lease0, lease1, lease2, lease3 } = command;
  const { name, moreNames = [] } = machine.readLease(principal, lease0, lease1, lease2, lease3);
  if (name === null) return rights.has('lock');
  return [name, ...moreNames].every((each) => rights.allows('lock', each));
}

/** A lease or session from before authentication was turned on can be renewed without a verb. */
function mayRenew(state: AccessContext, identity: Identity, command: Command): boolean {
  const { machine } = state;
  const { principal, rights } = identity;
  if (command.kind === CommandKind.SessionRenew) {
    if (rights.has('lock')) return true;
    const { session0, session1, session2, session3 } = command;
    return (
      machine.findSession(principal, session0, session1, session2, session3)?.owner ===
      PRINCIPAL_BUILT_IN
    );
  }
  if (mayLock(state, identity, command)) return true;
  const { lease0, lease1, lease2, lease3 } = command;
  return machine.readLease(principal, lease0, lease1, lease2, lease3).owner === PRINCIPAL_BUILT_IN;
}

export function mayRunQuery(
  state: AccessContext,
  { identity }: Connection,
  row: CommandRow,
  query: Query,
): boolean {
  assert(row.number === query.command, 'a query is authorized by its own verb');
  if (state.access.identities.isOpen || needsNoHello(row.number)) return true;
  if (identity.kind === 'holder') return HOLDER_COMMANDS.has(row.number);
  // `lock_name` needs the verb `read`, or WRONG_SHARD would reveal another tenant's shard.
  if (query.lockNameOffset >= 0) return identity.rights.allows('read', query.lockName);
  const { verb } = row;
  if (VERB_ROWS[verb].scope !== 'name') return hasVerb(identity, verb);
  // A list, a search, a watch or an audit page is narrowed to the names that the caller may see.
  const isRange = query.isPrefix || (verb === 'list' && query.nameOffset < 0);
  if (isRange) return identity.rights.within(verb, query.name).length > 0;
  if (identity.rights.allows(verb, query.name)) return true;
  return isUnnamedExplain(query) && identity.rights.has(verb);
}

/** True for an `explain` that names no lock, but only the caller's own request or lease. */
export function isUnnamedExplain({ command, name, hasLease, requestKind }: Query): boolean {
  const hasSubject = hasLease || requestKind !== RequestKind.None;
  return command === CommandKind.Explain && hasSubject && decodeText(name) === UNNAMED_LOCK;
}

/** An attempt to do something, for its refusal and its audit note. */
export interface Attempt {
  readonly identity: Identity;
  readonly verb: Verb;
  /** The name of the command or route. */
  readonly subject: string;
  /** The lock or prefix; '' for none. */
  readonly name: string;
  readonly address: string;
}

/** Counts and audits a refusal. Returns what the caller is told. */
export function onDenied(state: AccessContext, attempt: Attempt): LoginRefusal {
  const { identity, verb } = attempt;
  const isNamed = identity.kind === 'named';
  const code = isNamed ? ErrorCode.Forbidden : ErrorCode.Unauthenticated;
  state.counters[isNamed ? 'forbidden' : 'unauthenticated'] += 1;
  // A caller without any role must not be able to write to the log.
  if (hasVerb(identity, 'self')) note(state, attempt, code);
  if (!isNamed) return { code, message: UNAUTHENTICATED_MESSAGE };
  const where = VERB_ROWS[verb].scope === 'name' ? ' on this name' : '';
  const message = `the principal ${identity.name} lacks the verb ${verb}${where}`;
  return { code, message, reason: ErrorReason.MissingVerb };
}

/** Writes an audit note if the verb is privileged. Code 0 is a read that was allowed. */
export function note(state: AccessContext, attempt: Attempt, code: number): void {
  const { access, options } = state;
  const { identity, verb, subject, name, address } = attempt;
  if (access.identities.isOpen || VERB_ROWS[verb].isPrivileged !== true) return;
  access.notes.add(
    { caller: identity.principal, subject, code, name, address },
    options.clock.nowUs(),
  );
}

export function attemptOf(connection: Connection, row: CommandRow, name: Uint8Array): Attempt {
  const { identity, origin } = connection;
  const address = origin.isMember ? '' : origin.address;
  return { identity, verb: row.verb, subject: row.name, name: decodeText(name), address };
}

export function replyDenied(
  state: AccessContext,
  connection: Connection,
  correlation: number,
  row: CommandRow,
  name: Uint8Array,
): void {
  const attempt = attemptOf(connection, row, name);
  if (row.isInternal) {
    if (connection.identity.kind === 'named') note(state, attempt, ErrorCode.Forbidden);
    replyRefusal(state, connection, correlation, ErrorCode.Forbidden, 'only nodes write this');
    return;
  }
  const { code, message, reason } = onDenied(state, attempt);
  replyRefusal(state, connection, correlation, code, message, -1, null, reason);
}
