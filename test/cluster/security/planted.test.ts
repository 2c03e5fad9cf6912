/** The permission matrix and the search for leaks notice a node in which one check is broken. */
import t, { type Test } from 'tap';
import type { Patch } from '../../sim/planted/image.js';
import { Cluster } from '../harness/cluster.js';
import { buildNodeImage } from '../harness/node-image.js';
import { Leaks } from './leaks.js';
import { Matrix } from './matrix.js';
import { MATRIX_SETTINGS, matrixCallers } from './matrix-callers.js';
import { Operator } from './operator.js';

/** A bug, and the finding that only it causes. */
type Plant = readonly [name: string, file: string, find: string, replace: string, finding: RegExp];

const AUTHORIZE = 'replica/access/authorize.ts';

/** These hide none of each other's findings, so one node has them all. */
const HOLES: readonly Plant[] = [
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
    'gateway/http/stream-routes.ts',
    'if (!this.authentication.authorize(call, caller, need)) return null;',
    '',
    /^observe name out\/ as only-watch, SSE.*: allowed/,
  ],
];

const LEAKS: readonly Plant[] = [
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
    'replica/read/hello.ts',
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

const FORWARDED_AS_NODE: Plant = [
  'a follower forwards as itself',
  'gateway/upstream/upstream-caller.ts',
  'asNode: credential.isNode || null',
  'asNode: true',
  /^acquire name out\/ as only-lock, HTTP to follower.*: allowed/,
];

async function start(test: Test, name: string, plants: readonly Plant[], nodes: number) {
  const patches: Patch[] = plants.map(([, file, find, replace]) => ({ file, find, replace }));
  const program = buildNodeImage(test, name, patches);
  const options = { test, nodes, settings: MATRIX_SETTINGS, nodeProgram: () => program };
  const cluster = await Cluster.start(options);
  return { cluster, operator: await Operator.of(test, cluster) };
}

function expectFindings(test: Test, plants: readonly Plant[], findings: readonly string[]): void {
  for (const [name, , , , finding] of plants) {
    test.ok(
      findings.some((each) => finding.test(each)),
      name,
    );
  }
}

t.test('the matrix finds planted holes', async (t) => {
  const { cluster, operator } = await start(t, 'holes', HOLES, 1);
  const matrix = new Matrix(cluster, operator.http);
  await matrix.run(await matrixCallers(cluster, operator));
  expectFindings(t, HOLES, matrix.holes);
});

t.test('the matrix finds a hole in forwarding', async (t) => {
  const { cluster, operator } = await start(t, 'forwarding', [FORWARDED_AS_NODE], 2);
  const callers = await matrixCallers(cluster, operator);
  const matrix = new Matrix(cluster, operator.http);
  await matrix.run(callers.filter(({ name }) => name === 'only-lock'));
  expectFindings(t, [FORWARDED_AS_NODE], matrix.holes);
});

t.test('the search finds planted leaks', async (t) => {
  const { cluster, operator } = await start(t, 'leaks', LEAKS, 1);
  await operator.enable();
  const leaks = new Leaks(cluster, operator);
  await leaks.run();
  expectFindings(t, LEAKS, leaks.found);
});
