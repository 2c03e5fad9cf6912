/**
 * Keeps quotas from locking out those who can change them. An operator is a caller with the verb
 * `settings`, or with `auth`, by which it can gain that verb.
 */
import { CommandKind } from '../../schema/commands.js';
import type { CommandRow } from '../../schema/define.js';
import type { Account } from '../connections/account.js';
import type { Connection } from '../connections/connection.js';
import type { Identity } from '../connections/identity.js';
import { OPERATOR_CONNECTIONS_RESERVE } from '../limits.js';

const OWN_MACHINE = ['127.0.0.1', '::1'];

export function isOperator({ rights }: Identity): boolean {
  return rights.has('settings') || rights.has('auth');
}

/** A client reads the map before each change of the configuration, also without shards. */
export function precedesChange(kind: number, identity: Identity): boolean {
  return kind === CommandKind.ShardMap && (isOperator(identity) || identity.rights.has('disable'));
}

/** True for the commands and queries with which an operator finds and undoes a quota. */
export function isOperating({ verb, number }: CommandRow, identity: Identity): boolean {
  if (precedesChange(number, identity)) return true;
  const isNeeded = number === CommandKind.Status || number === CommandKind.SettingsGet;
  return (isNeeded || verb === 'settings' || verb === 'auth') && isOperator(identity);
}

/**
 * How many connections this caller may have beyond the bound of that account. Without
 * authentication every caller is an operator. The reserve then applies only to a quota that admits
 * nobody, and only to callers on the node's own machine.
 */
export function reserveOf({ identity, origin }: Connection, { quota }: Account): number {
  const isLastResort = quota.connections === 0 && OWN_MACHINE.includes(origin.address);
  const hasReserve = identity.kind === 'open' ? isLastResort : isOperator(identity);
  return hasReserve ? OPERATOR_CONNECTIONS_RESERVE : 0;
}

/** The connections that were admitted beyond a quota. */
export class ConnectionReserve {
  private readonly admitted = new Set<Connection>();

  tryAdmit(connection: Connection, full: Account): boolean {
    if (reserveOf(connection, full) === 0) return false;
    const { admitted } = this;
    for (const each of admitted)
      if (each.closed || !isOperator(each.identity)) admitted.delete(each);
    const own = [...admitted].filter(({ principal }) => principal === connection.principal);
    if (own.length < OPERATOR_CONNECTIONS_RESERVE) admitted.add(connection);
    return admitted.has(connection);
  }
}
