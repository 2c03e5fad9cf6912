/** Random requests have the same effects in both test doubles as in a real node. */
import t from 'tap';
import { FEATURE_LEVEL_UNFINISHED } from '../../../src/schema/primitives.js';
import { Double } from '../../clients/doubles/double.js';
import { play, STEPS } from '../../clients/doubles/random-steps.js';
import { Teardown } from '../../clients/teardown.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { TestClock } from '../../cluster/harness/test-clock.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { fc } from '../../repo/fast-check.js';

const teardown = new Teardown();
t.teardown(() => teardown[Symbol.asyncDispose]());
const cluster = await Cluster.start({ test: t, nodes: 1 });
await waitFor('the feature level', async () => {
  return (await cluster.status(1)).featureLevel >= FEATURE_LEVEL_UNFINISHED;
});
const url = cluster.httpUrl(1);
const real = {
  url,
  async revoke(name: string) {
    const body = JSON.stringify({ any: true, actor: 'test', reason: 'test' });
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
    await (await fetch(`${url}/v1/admin/locks/${name}/force-release`, request)).text();
  },
};
const clock = new TestClock(true);
const doubles = {
  Python: await Double.start('python', teardown, clock),
  Go: await Double.start('go', teardown, clock),
};

for (const [round, steps] of fc.sample(STEPS, 30).entries()) {
  t.test(`round ${round}`, async (t) => {
    const expected = await play(real, `${round}-`, steps);
    for (const [language, double] of Object.entries(doubles)) {
      t.strictSame(await play(double, `${round}-`, steps), expected, language);
    }
  });
}
