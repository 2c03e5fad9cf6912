/** Every command, as every role, over every transport, on the leader and through followers. */
import t from 'tap';
import { Cluster } from '../harness/cluster.js';
import { uwsSkip } from '../http/engines.js';
import { Leaks } from './leaks.js';
import { Matrix } from './matrix.js';
import { MATRIX_SETTINGS, matrixCallers, workloadCallers } from './matrix-callers.js';
import { Operator } from './operator.js';

const engineOf = (nodeId: number): string => (nodeId === 3 && !uwsSkip() ? 'uws' : 'node');
const cluster = await Cluster.start({
  test: t,
  nodes: 3,
  settings: MATRIX_SETTINGS,
  nodeArguments: (nodeId) => ['--http-engine', engineOf(nodeId)],
});
const operator = await Operator.of(t, cluster);
const callers = await matrixCallers(cluster, operator);

t.test('a caller can do exactly what its verbs allow', async (t) => {
  const matrix = new Matrix(cluster, operator.http);
  await matrix.run(callers);
  t.strictSame(matrix.holes, []);
  t.equal(
    matrix.cells.size,
    7 * 3 + 2,
    'seven transports on each node, and a relay at each follower',
  );
  t.comment(`${[...matrix.cells.values()].reduce((sum, count) => sum + count)} requests`);
});

t.test('so can a caller with a JSON Web Token', async (t) => {
  const matrix = new Matrix(cluster, operator.http);
  await matrix.run(await workloadCallers(operator, callers));
  t.strictSame(matrix.holes, []);
});

t.test('a principal neither sees nor uses what is another’s', async (t) => {
  const leaks = new Leaks(cluster, operator);
  await leaks.run();
  t.strictSame(leaks.found, []);
});

t.test('no token is in the output of a node', async (t) => {
  const output = cluster.nodeIds.map((nodeId) => cluster.output(nodeId)).join('');
  t.notMatch(output, /hf_|eyJ/);
  t.match(output, /refused a caller from 127\.0\.0\.1: the token is unknown or was revoked/);
});
