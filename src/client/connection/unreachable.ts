/** Short descriptions of why a node could not be reached. */
import { adviceFor, tlsFaultOf } from '../../wire/client/tls-faults.js';

/** An address at which no node answered. */
export interface SilentNode {
  /** `host:port` as it was dialled. */
  readonly address: string;
  /** `refused`, `host name not found`, … */
  readonly reason: string;
}

/** The other side closed the connection during the handshake, as a tunnel to a dead node does. */
export const WRONG_PROTOCOL =
  'accepts connections but does not speak the client protocol: an HTTP or peer port, ' +
  'or a tunnel to a node that is down?';
/** The other side kept the connection open but did not answer Hello. */
export const NO_HANDSHAKE_REPLY =
  'accepts connections but does not answer: an HTTP or peer port, or it hangs';
/** Nothing listens at the address. */
export const REFUSED = 'refused';
/** The cause is unknown. */
export const NO_ANSWER = 'no answer';

const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: REFUSED,
  ENOTFOUND: 'host name not found in DNS',
  EAI_AGAIN: 'host name not found: DNS does not answer',
  ETIMEDOUT: NO_ANSWER,
  EHOSTUNREACH: 'no route',
  ENETUNREACH: 'no route',
  ECONNRESET: 'reset',
  EPIPE: 'reset',
  EACCES: 'not allowed',
};

/** Describes why a connection ended. */
export function reasonOf(error: Error | undefined): string {
  if (error === undefined) return 'the node closed it';
  const { code } = error as NodeJS.ErrnoException;
  return tlsFaultOf(error) ?? REASONS[code ?? ''] ?? (error.message || (code ?? 'failed'));
}

/** `no node answers at A (refused), B (no answer)`. */
export function describeSilentNodes(nodes: readonly SilentNode[]): string {
  const descriptions = nodes.map(({ address, reason }) => `${address} (${reason})`);
  return [`no node answers at ${descriptions.join(', ')}`, ...tlsAdvice(nodes)].join('. ');
}

/** What to do about the nodes that failed because of TLS, each sentence once. */
export function tlsAdvice(nodes: readonly Pick<SilentNode, 'reason'>[]): string[] {
  return [...new Set(nodes.flatMap(({ reason }) => adviceFor(reason) ?? []))];
}
