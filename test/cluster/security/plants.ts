/** Bugs in access control that the permission matrix or the search for leaks must notice. */
import type { Patch } from '../../sim/planted/image.js';

/** A bug, and the finding that only it causes. */
export type Plant = readonly [
  name: string,
  file: string,
  find: string,
  replace: string,
  finding: RegExp,
];

const AUTHORIZE = 'replica/access/authorize.ts';

/** These hide none of each other's findings, so one node has them all. */
export const HOLES: readonly Plant[] = [
  [
    'a wrong verb',
    'schema/admin-commands.ts',
    "verb: 'force',",
    "verb: 'read',",
    /^force_release name in\/ as only-read, TCP.*: allowed/,
  ],
  [
    'a name is not checked',
    AUTHORIZE,
    'rights.allows(verb, bytes, command.nameOffsetAt(at), command.nameBytesAt(at))',
    'rights.has(verb)',
    /^acquire name out\/ as only-lock, HTTP.*: allowed/,
  ],
  [
    'a renewal needs no right on its lock',
    AUTHORIZE,
    "rights.allows('lock', each)",
    "rights.has('lock')",
    /^renew lease out\/ as only-lock.*: allowed/,
  ],
  [
    'a route of the node is open',
    'gateway/http/http-gateway.ts',
    "kind === 'own' && verb !== null",
    'false',
    /^metrics .* as no-role, HTTP.*: allowed/,
  ],
  [
    'a stream is opened for anyone',
    'gateway/http/streams/stream-routes.ts',
    'if (!this.authentication.authorize(call, caller, need)) return null;',
    '',
    /^observe name out\/ as only-watch, SSE.*: allowed/,
  ],
];

export const LEAKS: readonly Plant[] = [
  [
    'a list is not narrowed',
    'replica/read/reads.ts',
    "rightsOf(state, connection).within('list', query.name)",
    '[query.name]',
    /^the pages of a list/,
  ],
  [
    'a watch is not narrowed',
    'replica/events/watch-admission.ts',
    "rights.within('watch', query.name)",
    '[query.name]',
    /^watch 1/,
  ],
  [
    'an inventory is not narrowed',
    'replica/read/inventory.ts',
    ".filter(({ name }) => rights.allows('read', name))",
    '',
    /^\/v1\/admin\/waits/,
  ],
  [
    'an explanation shows any lock',
    'replica/read/explain.ts',
    "rightsOf(state, connection).allows('read', name)",
    'true',
    /^an explanation/,
  ],
  [
    'a lease id works for anyone',
    'core/locks/access/access-table.ts',
    'return owner === PRINCIPAL_BUILT_IN;',
    'return true;',
    /^command 37 on another/,
  ],
  [
    'a client may claim a certificate',
    'replica/handshake/hello.ts',
    'isMember && decodeText(text)',
    'decodeText(text)',
    /^a client's certificate/,
  ],
  [
    'a watch outlives its verb',
    'replica/access/review.ts',
    '  endForbiddenWatches(state, connection);\n',
    '',
    /^a watch after a revoked verb/,
  ],
  [
    'a connection outlives its token',
    'replica/access/review.ts',
    '    disconnect(state, connection, 0);\n',
    '',
    /^a connection after a revoked token/,
  ],
];

export const FORWARDED_AS_NODE: Plant = [
  'a follower forwards as itself',
  'gateway/upstream/upstream-caller.ts',
  'asNode: credential.isNode || null',
  'asNode: true',
  /^acquire name out\/ as only-lock, HTTP to follower.*: allowed/,
];

export function patchesOf(plants: readonly Plant[]): Patch[] {
  return plants.map(([, file, find, replace]) => ({ file, find, replace }));
}
