/**
 * The permission matrix on a single node, so that `npm test` finds a missing check of access.
 * matrix.test.ts adds followers and workload identities.
 */
import t from 'tap';
import { Cluster } from '../harness/cluster.js';
import { Matrix } from './matrix.js';
import { MATRIX_SETTINGS, matrixCallers } from './matrix-callers.js';
import { Operator } from './operator.js';

t.test('each role can run exactly the commands that its verbs allow', async (t) => {
  const cluster = await Cluster.start({ test: t, nodes: 1, settings: MATRIX_SETTINGS });
  const operator = await Operator.of(t, cluster);
  const matrix = new Matrix(cluster, operator.http);
  await matrix.run(await matrixCallers(cluster, operator));
  t.strictSame(matrix.holes, []);
  t.equal(matrix.cells.size, 7, 'over seven transports');
});
