/**
 * Names the process and the principal behind a holder or waiter, as far as the caller may know.
 *
 * The process is named by its session's metadata, which every node has and the client library sets.
 * For a session without any, the leader uses the name from the handshake of its connection.
 */
import type { Claimant } from '../../core/locks/queries/claimants.js';
import type { LockReading } from '../../core/locks/queries/lock-state.js';
import { NONE } from '../../core/locks/tables/table.js';
import { CLIENT_NAME_BYTES_MAX } from '../../limits.js';
import { describeClaimant } from '../../views/claimant-text.js';
import { FORWARDER_NAME } from '../../wire/client/handshake.js';
import { decodeText, isPrintable } from '../../wire/msgpack/utf8.js';
import type { Attachments } from './attachments.js';
import type { Connection } from './connection.js';
import type { ReplyContext } from './context.js';

interface NamingContext extends Pick<ReplyContext, 'machine'> {
  readonly attachments: Attachments;
}

interface Names {
  readonly client: string | undefined;
  readonly principalName: string | undefined;
}

/** The start of a printable text; undefined for anything else. */
export function labelOf(bytes: Uint8Array | null): string | undefined {
  if (bytes === null || bytes.length === 0 || !isPrintable(bytes, 0, bytes.length))
    return undefined;
  if (bytes.length <= CLIENT_NAME_BYTES_MAX) return decodeText(bytes);
  return `${decodeText(bytes.subarray(0, CLIENT_NAME_BYTES_MAX)).replace(/\ufffd+$/, '')}…`;
}

function clientOf({ machine, attachments }: NamingContext, claimant: Claimant): string | undefined {
  const { session, sessionMetadata } = claimant;
  const stored = labelOf(sessionMetadata);
  if (stored !== undefined || session === NONE) return stored;
  const attached = attachments.connectionOf(session, machine.sessionNumberAt(session));
  // The connections that carry HTTP requests say nothing about their senders.
  if (attached === null || attached.id === 0 || attached.origin.isMember) return undefined;
  const name = labelOf(attached.clientName);
  return name === FORWARDER_NAME ? undefined : name;
}

function namesOf(
  state: NamingContext,
  { identity, principal }: Connection,
  lockName: Uint8Array,
  claimant: Claimant,
): Names {
  const { access } = state.machine;
  const isOwn = identity.kind === 'open' || principal === claimant.principal;
  const knowsClient = isOwn || identity.rights.has('inventory');
  const knowsPrincipal = isOwn || identity.rights.allows('audit', lockName);
  return {
    client: knowsClient ? clientOf(state, claimant) : undefined,
    principalName: knowsPrincipal ? access.nameOf(claimant.principal) : undefined,
  };
}

/** `lock` with the names in its rows. A caller of protocol version 1 gets the rows without them. */
export function withNames(
  state: NamingContext,
  caller: Connection,
  lock: LockReading,
): LockReading {
  if (!caller.knowsShards) return lock;
  const { claimants } = state.machine;
  const named = <Row extends { options?: object | null }>(row: Row, of: Claimant | null): Row => {
    const names = of && namesOf(state, caller, lock.name, of);
    if (names === null || (names.client ?? names.principalName) === undefined) return row;
    return { ...row, options: { ...row.options, ...names } };
  };
  const holder = <Row extends NonNullable<LockReading['holder']>>(row: Row): Row =>
    named(row, claimants.holder(lock.name, row.token));
  return {
    ...lock,
    holder: lock.holder && holder(lock.holder),
    queue: lock.queue.map((row) => named(row, claimants.waiter(row.place))),
    ...(lock.use && { use: { ...lock.use, holders: lock.use.holders.map(holder) } }),
  };
}

/** For example `"billing-1 pid 7" (principal worker)`; '' if nothing is known. */
function describe(
  state: NamingContext,
  caller: Connection,
  name: Uint8Array,
  of: Claimant,
): string {
  const { client, principalName } = namesOf(state, caller, name, of);
  return describeClaimant({
    metadata: labelOf(of.metadata),
    client,
    principal_name: principalName,
  });
}

/** The message of a WAIT_TIMEOUT; null if none of the locks has a holder. */
export function timeoutMessage(
  state: NamingContext,
  caller: Connection,
  lockSlots: readonly number[],
): string | null {
  const blocker = state.machine.claimants.blocker(lockSlots);
  if (blocker === null) return null;
  const { name, token } = blocker;
  const who = describe(state, caller, name, blocker);
  const held = `is held${who && ` by ${who}`} with token ${token}`;
  return `the wait timed out: ${JSON.stringify(decodeText(name))} ${held}`;
}

/** The message of a LOCK_BUSY whose holder has no metadata; null if that holder has no name. */
export function busyMessage(
  state: NamingContext,
  caller: Connection,
  name: Uint8Array,
  token: number,
): string | null {
  const holder = state.machine.claimants.holder(name, token);
  const who = holder === null ? '' : describe(state, caller, name, holder);
  return who === '' ? null : `the lock is held by ${who} with token ${token}`;
}
