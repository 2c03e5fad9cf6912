/** Changes the number of nodes of a cluster from the chart. */
import t from 'tap';
import { createPrincipals, installThree, Observer, untilHealthy } from './kubernetes.js';
import { Lab } from './lab.js';

const UPGRADE = 'helm upgrade holdfast ./chart -n holdfast --reset-then-reuse-values';
const lab = await Lab.kubernetes(t, 5);

t.test('the cluster grows to five nodes and shrinks to three', async (t) => {
  await installThree(lab);
  await createPrincipals(lab);
  const observer = await Observer.start(lab);
  await t.rejects(lab.shell(`${UPGRADE} --set nodes=5`), /has 3.*Change the number of nodes/);
  await lab.follow('kubernetes', 'From three to five', 1);
  t.match(await untilHealthy(lab), '5 of 5 up; serving; tolerates 2 more failures');
  await lab.follow('kubernetes', 'From five to three', 1);
  t.match(await untilHealthy(lab), '3 of 3 up; serving; tolerates 1 more failure');
  await observer.assertUnharmed(t);
});
