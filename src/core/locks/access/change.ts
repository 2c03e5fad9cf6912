/**
 * What the rules of the access commands share: reading their text fields, and applying their
 * writes all or none.
 */

import { byteText } from '../../../collections/byte-text.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { ADMIN_ROLE } from '../../../schema/verbs.js';
import type { Command } from '../command.js';
import type { AccessTable } from './access-table.js';
import {
  ACCESS_BYTES_MAX,
  ACCESS_RECORDS_MAX,
  type AccessRecords,
  type ClusterRecord,
  RECORD_BYTES_MAX,
  type RecordKind,
} from './records.js';

/** Why a change was refused. The message has one character for each byte, and is not stored. */
export interface RuleViolation {
  readonly code: number;
  readonly field: string;
  readonly message: string;
}

export function invalid(field: string, message: string): RuleViolation {
  return { code: OutcomeCode.BadRequest, field, message };
}

export function tooMany(field: string, message: string): RuleViolation {
  return { code: OutcomeCode.Limit, field, message };
}

/** A rule makes its writes through `change`. They are undone if it returns a refusal. */
export type AccessRule = (change: Change, command: Command) => RuleViolation | null;

const NAME = /^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$/;

/** Checks the name of a principal, role or tenant. */
export function refuseName(field: string, name: string): RuleViolation | null {
  if (NAME.test(name)) return null;
  const allowed = 'up to 64 letters, digits and . _ @ -, and begin with a letter or digit';
  return invalid(field, `${field} is "${name}"; it may have ${allowed}`);
}

export function subjectOf({ bytes, subjectOffset, subjectBytes }: Command): string {
  return byteText(bytes, subjectOffset, subjectBytes);
}

/** The distinct items of a list that is separated by commas, sorted. */
export function listOf(command: Command, offset: number, length: number): string[] {
  const items = byteText(command.bytes, offset, length).split(',');
  const trimmed = items.map((item) => item.trim());
  return [...new Set(trimmed)].filter((item) => item !== '').sort();
}

/** The names of the principals with the verb `auth`, sorted. */
export function administratorsOf(access: AccessTable): string[] {
  const roles = new Set([ADMIN_ROLE]);
  for (const [name, { rules }] of access.all('role')) {
    if (rules.some(({ verbs }) => verbs.includes('auth'))) roles.add(name);
  }
  const names: string[] = [];
  for (const [name, principal] of access.all('principal')) {
    if (principal.roles.some((role) => roles.has(role))) names.push(name);
  }
  return names.sort();
}

/** Only under tls=required is it certain that a certificate can be presented. */
function hasAdministrator(access: AccessTable): boolean {
  return administratorsOf(access).some((name) => {
    const { login, tokens = [] } = access.get('principal', name) ?? {};
    if (login === 'none') return false;
    if (login !== 'token' && access.cluster.isTlsRequired) return true;
    return login !== 'certificate' && tokens.length > 0;
  });
}

export class Change {
  private readonly undo: (() => void)[] = [];
  private tooLarge: RecordKind | null = null;
  private readonly bytesBefore: number;

  constructor(
    readonly access: AccessTable,
    readonly featureLevel: number,
  ) {
    this.bytesBefore = access.bytes;
  }

  get isEmpty(): boolean {
    return this.undo.length === 0;
  }

  put<Kind extends RecordKind>(kind: Kind, name: string, record?: AccessRecords[Kind]): void {
    const { access } = this;
    const before = access.get(kind, name);
    if (!access.put(kind, name, record)) return;
    this.undo.push(() => access.put(kind, name, before));
    if ((access.texts[`${kind}/${name}`]?.length ?? 0) > RECORD_BYTES_MAX) this.tooLarge = kind;
  }

  putCluster(changed: Partial<ClusterRecord>): void {
    const { cluster } = this.access;
    const record = { ...cluster, ...changed };
    if (JSON.stringify(record) !== JSON.stringify(cluster)) this.put('cluster', '', record);
  }

  /** Keeps the writes, unless `refusal` is given or they break an invariant. */
  finish(refusal: RuleViolation | null): RuleViolation | null {
    const fault = refusal ?? (this.isEmpty ? null : this.check());
    if (fault !== null) for (const step of this.undo.reverse()) step();
    return fault;
  }

  private check(): RuleViolation | null {
    const { access } = this;
    if (this.tooLarge === 'issuer') return tooMany('jwks', 'the key set is too large; give a URL');
    if (this.tooLarge) return tooMany('rules', 'the role has too many rules; use a second role');
    const isFull = access.count > ACCESS_RECORDS_MAX || access.bytes > ACCESS_BYTES_MAX;
    if (isFull && access.bytes > this.bytesBefore) {
      return tooMany('records', 'there are too many principals, roles and quotas; remove some');
    }
    if (!access.cluster.isAuthEnabled || hasAdministrator(access)) return null;
    const advice = `give a principal the role ${ADMIN_ROLE} and a token first`;
    return invalid('administrators', `no administrator could log in after this; ${advice}`);
  }
}
