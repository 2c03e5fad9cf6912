/**
 * Refuses the hello of a caller for whom its port has no place. The client name tells a stream and
 * the CLI from other callers. It grants no right: a false name only takes a place of a small
 * reserve, and with authentication only for a caller who may inspect the cluster.
 */
import { OutcomeCode } from '../../schema/errors.js';
import { AUDITOR_NAME, CLI_NAME, WATCHER_NAME } from '../../wire/client/handshake.js';
import { decodeText } from '../../wire/msgpack/utf8.js';
import type { Connection, PendingRead } from '../connections/connection.js';
import { replyRefusal } from '../connections/replies.js';
import type { CallerKind } from '../ports.js';
import type { QuotaContext } from './context.js';
import { RETRY_LIMIT_MS } from './node-quotas.js';
import { isOperator } from './operator-reserve.js';

function kindOf({ origin, identity, isSuccessor }: Connection, clientName: string): CallerKind {
  if (origin.isMember) return 'member';
  if (clientName === WATCHER_NAME || clientName === AUDITOR_NAME) return 'stream';
  const { rights } = identity;
  const mayInspect = isOperator(identity) || rights.has('status') || rights.has('inventory');
  if (clientName === CLI_NAME && mayInspect) return 'operator';
  return isSuccessor ? 'successor' : 'client';
}

/** Replies and returns true if this hello's connection gets no place, and inherits none. */
export function refuseWithoutPlace(
  state: QuotaContext,
  hello: PendingRead,
  inherit: () => boolean,
): boolean {
  const { connection, correlation, query } = hello;
  const kind = kindOf(connection, decodeText(query.clientName));
  const limit = connection.transport.takePlace?.(kind) ?? null;
  if (limit === null || inherit()) return false;
  const what =
    kind === 'stream'
      ? 'connections for watches; watch a prefix instead of each name'
      : 'connections';
  const message = `node ${state.options.nodeId} has reached its limit of ${limit} ${what}`;
  replyRefusal(
    state,
    connection,
    correlation,
    OutcomeCode.Limit,
    message,
    RETRY_LIMIT_MS,
    'connections',
  );
  return true;
}
