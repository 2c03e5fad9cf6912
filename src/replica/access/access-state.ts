/** A replica's own, unreplicated state for authentication and audit notes. */

import type { AccessTable } from '../../core/locks/access/access-table.js';
import type { Connection } from '../connections/connection.js';
import type { SecurityPort } from '../ports.js';
import { Identities } from './identities.js';
import { Notes } from './notes.js';
import { TokenUses } from './token-uses.js';

/** A replica without a server uses this port, which accepts no token and reports nothing. */
const NO_SECURITY: SecurityPort = {
  wasAuthEnabled: false,
  hashToken: () => '',
  unixMs: () => 0,
  exposedAddress: () => null,
  plainMembers: () => [],
  submit: () => undefined,
  onUnauthenticated: () => undefined,
};

export class AccessState {
  identities: Identities;
  readonly notes: Notes;
  readonly uses: TokenUses;
  /** True once this node has applied everything that it had before it started, or is current. */
  isCaughtUp = false;
  /** The first token of an open connection expires at this wall clock time, in ms. */
  nextExpiryMs = Number.POSITIVE_INFINITY;
  /** True when the connections must be checked again before anything is served. */
  isReviewDue = true;
  /** The connections that the current review has not reached. */
  unreviewed = new Set<Connection>();
  /** True if the current review must assign each connection's accounts again. */
  areAccountsNew = false;
  /** True if the last turn served no client, because it ended within a review. */
  isServingPutOff = false;

  constructor(
    table: AccessTable,
    nodeId: number,
    readonly port: SecurityPort = NO_SECURITY,
  ) {
    const isUnsure = port.wasAuthEnabled || (port.joinedIndex ?? 0) > 0;
    this.identities = new Identities(table, isUnsure, false, port);
    this.uses = new TokenUses(port);
    this.notes = new Notes(nodeId, (operation) => port.submit(operation));
  }

  get isReviewing(): boolean {
    return this.unreviewed.size > 0;
  }
}
