/** The permission matrix and the search for leaks notice a node in which one check is broken. */
import t, { type Test } from 'tap';
import { Cluster } from '../harness/cluster.js';
import { buildNodeImage } from '../harness/node-image.js';
import { Leaks } from './leaks.js';
import { Matrix } from './matrix.js';
import { MATRIX_SETTINGS, matrixCallers } from './matrix-callers.js';
import { Operator } from './operator.js';
import { FORWARDED_AS_NODE, HOLES, LEAKS, type Plant, patchesOf } from './plants.js';

async function start(test: Test, name: string, plants: readonly Plant[], nodes: number) {
  const program = buildNodeImage(test, name, patchesOf(plants));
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
  await matrix.run(callers.filter(({ name, isAdmin }) => name === 'only-lock' || isAdmin));
  expectFindings(t, [FORWARDED_AS_NODE], matrix.holes);
});

t.test('the search finds planted leaks', async (t) => {
  const { cluster, operator } = await start(t, 'leaks', LEAKS, 1);
  await operator.enable();
  const leaks = new Leaks(cluster, operator);
  await leaks.run();
  expectFindings(t, LEAKS, leaks.found);
});
