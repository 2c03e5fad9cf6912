/** What the listeners need to know of the replicated security state. */
import type { Origin } from '../base/origin.js';

export interface AccessPolicy {
  /** True once the setting `tls` is `required`: plain text is refused on every port. */
  readonly isTlsRequired: boolean;
  /** Also true while `isUnsure`. */
  readonly isAuthEnabled: boolean;
  /** True while a restarted or joining node has not applied enough to know who may call it. */
  readonly isUnsure: boolean;
  /**
   * Whether a caller of the peer port that is not a member may fetch a snapshot. `token` is its
   * bearer token, or null. Both outcomes are audited.
   */
  mayBackUp(origin: Origin, token: Uint8Array | null): boolean;
}
