/** What the listeners need to know of the replicated security state. */
import type { Origin } from '../base/origin.js';

export interface AccessPolicy {
  /** True once the setting `tls` is `required`: plain text is refused on every port. */
  readonly isTlsRequired: boolean;
  readonly isAuthEnabled: boolean;
  /**
   * Whether a caller of the peer port that is not a member may fetch a snapshot. `token` is its
   * bearer token, or null. Both outcomes are audited.
   */
  mayBackUp(origin: Origin, token: Uint8Array | null): boolean;
}
