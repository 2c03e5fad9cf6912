/** The listeners read the replicated security state through this interface. */

import type { Origin } from '../base/origin.js';
import type { Credential } from '../connections/identity.js';

export interface AccessPolicy {
  /** True once the setting `tls` is `required`: plain text is refused on every port. */
  readonly isTlsRequired: boolean;
  /** Authentication also counts as enabled while `isUnsure`, and while the node admits nobody. */
  readonly isAuthEnabled: boolean;
  /** True while a restarted or joining node has not applied enough to know who may call it. */
  readonly isUnsure: boolean;
  /** True while a joining node may still stop because its settings do not fit the cluster. */
  readonly mayRefuseCluster: boolean;
  readonly isEncryptionRequired: boolean;
  credentialOf(origin: Origin, token: Uint8Array | null): Credential;
  /** True if a caller that is not a member may fetch a snapshot. Both outcomes are audited. */
  mayBackUp(origin: Origin, credential: Credential): boolean;
}
