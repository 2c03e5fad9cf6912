/** Bugs to plant in authentication and authorization. */
import { ACCESS_EVERY } from '../plan.js';
import type { Plant } from './plants.js';

const BUGS: readonly Plant[] = [
  {
    name: 'access: a connection outlives the revocation of its token',
    file: 'replica/access/review.ts',
    find: '    disconnect(state, connection, 0);\n',
    replace: '',
  },
  {
    name: 'access: a connection keeps the verbs that it had at its hello',
    file: 'replica/access/review.ts',
    find: '  bind(state, connection, identity);\n  endForbiddenWatches',
    replace:
      '  if (identity.name !== connection.identity.name) bind(state, connection, identity);\n' +
      '  endForbiddenWatches',
  },
  {
    name: 'access: a follower refuses a token that it has not applied yet',
    file: 'replica/handshake/hello.ts',
    find: '(identity === NOBODY && tryConfirm(state, read))',
    replace: '(access.identities.isUnsure && tryConfirm(state, read))',
  },
  {
    name: 'access: a read is not authorized again at its read point',
    file: 'replica/dispatch/read-rounds.ts',
    find: 'if (!mayRunQuery(state, connection, row, read.query)) {',
    replace: 'if (row.isLogged && !mayRunQuery(state, connection, row, read.query)) {',
  },
  {
    name: 'access: every principal may use the leases and sessions of an older one',
    file: 'core/locks/access/access-table.ts',
    find: 'owner === PRINCIPAL_BUILT_IN;',
    replace: 'owner < principal;',
  },
  {
    name: 'access: a signed token does not expire',
    file: 'replica/access/identities.ts',
    find: "    if (unixMs >= result.expiryMs) return 'expired';",
    replace: "    if (unixMs < 0) return 'expired';",
  },
];

export const ACCESS_PLANTS = BUGS.map((plant): Plant => ({ ...plant, every: ACCESS_EVERY }));
