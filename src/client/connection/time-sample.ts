/**
 * Decides what a reply proves about time. Every safe deadline rests on a sample from here.
 *
 * Invariant: the entry with a sample's cluster time was stamped after the sample's local time.
 */
import type { Reply } from '../../wire/client/reply-decoder.js';
import type { Instant } from '../time/clock.js';

/** A local time, and a cluster time that the cluster had not passed by then. */
export interface Sample {
  readonly sentAt: Instant;
  /** Cluster time C of the entry, ms. */
  readonly clusterTimeMs: number;
}

/** A request id that this client has made up. Every call that sends the id shares this record. */
export class OwnRequest<Id = number | string | Uint8Array> {
  /** When any call first wrote the id. No entry before that can have carried it. */
  firstSentAt: Instant | undefined = undefined;

  constructor(readonly id: Id) {}
}

/**
 * The sample that the successful reply to a logged operation gives, if any. A replay has the time
 * of the entry that first carried its request id, so it counts from the first sending of that id,
 * and not at all for an id that the program chose. Reads and errors give no sample, because a node
 * may answer them from state that is older than the request.
 */
export function sampleOf(
  { isReplay, clusterTimeMs }: Reply,
  callSentAt: Instant | undefined,
  request: OwnRequest | undefined,
): Sample | undefined {
  const sentAt = request?.firstSentAt ?? (isReplay ? undefined : callSentAt);
  return sentAt === undefined || clusterTimeMs < 0 ? undefined : { sentAt, clusterTimeMs };
}
