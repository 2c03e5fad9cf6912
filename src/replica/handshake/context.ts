/** The fields of a replica's state that the handshake and relays use. */

import type { Connection } from '../connections/connection.js';
import type { RelayTable } from '../connections/relay-table.js';
import type { ReadContext } from '../read/context.js';

export interface HandshakeContext extends ReadContext {
  readonly relays: RelayTable;
  /** Random, and new at each start. The keys of connections are derived from it. */
  readonly keySecret: string;
  /** The connections that a hello has named as replaced, and when each was last heard then. */
  readonly replaced: Map<Connection, number>;
}
