/** The events that a watch or an explanation shows only to a caller with the verb `audit`. */
import { ErrorCode } from '../../schema/errors.js';
import { EventKind } from '../../schema/events.js';
import type { Connection } from '../connections/connection.js';
import type { EventRing } from './event-ring.js';

/** True for a denied attempt or a privileged read, whose name any principal may choose. */
export function isAuditOnly(kind: number, cause: number): boolean {
  if (kind !== EventKind.Refused) return kind === EventKind.Read;
  return cause === ErrorCode.Forbidden || cause === ErrorCode.Unauthenticated;
}

export function isForAuditors(events: EventRing, revision: number): boolean {
  return isAuditOnly(events.kindOf(revision), events.causeOf(revision));
}

export function isHiddenFrom(
  { identity }: Connection,
  events: EventRing,
  revision: number,
): boolean {
  return (
    isForAuditors(events, revision) && !identity.rights.allows('audit', events.nameOf(revision))
  );
}
