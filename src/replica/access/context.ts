/** The fields of a replica's state that authentication and authorization use. */

import type { Connection } from '../connections/connection.js';
import type { WatchContext } from '../events/context.js';
import type { AccessState } from './access-state.js';

export interface AccessContext extends WatchContext {
  readonly access: AccessState;
  readonly connections: ReadonlySet<Connection>;
  readonly reads: { readonly wasEverCurrent: boolean };
}
