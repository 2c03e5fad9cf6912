/** The plan and the figures of the profile `features`. */
import t from 'tap';
import { casesOf, jobOf, parseFeaturePlan } from '../../../loadtest/features/plan.js';
import { featureMeasures, type Sample } from '../../../loadtest/features/results.js';
import { type BenchOptions, loadFlags, parseBench } from '../../../loadtest/options.js';

const parsed = (words: readonly string[]) =>
  (parseBench(words) as { options: BenchOptions }).options;

t.test('a plan has the plain lock, and only what each interface offers', async (t) => {
  const plan = parseFeaturePlan({ clients: 'java,go', features: 'ticket,hot' });
  t.strictSame(
    casesOf(plan, null).map((each) => Object.values(each).join(' ')),
    [
      ...['java lock 1', 'java lock 64', 'java hot 64', 'go lock 1', 'go ticket 1'],
      ...['go lock 64', 'go hot 64', 'go ticket 64'],
    ],
  );
  t.throws(() => parseFeaturePlan({ clients: 'go', features: 'redis' }), /only typescript has it/);
  t.throws(() => parseFeaturePlan({ tables: 'half' }), /"half" is not one of all, empty, full/);
  const options = parsed('--profile features --clients go --tables full --inflight 9'.split(' '));
  t.strictSame(parsed(loadFlags(options)), options);
});

t.test('callers share a name only where the feature has one lock', async (t) => {
  const namesOf = (feature: 'lock' | 'hot') =>
    new Set(jobOf({ client: 'go', feature, callers: 8 }, 1, 'a', () => 0).names).size;
  t.strictSame([namesOf('lock'), namesOf('hot')], [8, 1]);
});

t.test('the CPU time is compared for each commit of a lone caller', async (t) => {
  const sample = (feature: 'lock' | 'ticket', callers: number, us: number, commits: number) => ({
    ...({ table: 'empty', client: 'go', feature, callers, nodes_cpu_us: 1 } as const),
    ...{ per_second: 1e6 / us, client_cpu_us: us, commits },
  });
  const own: Sample[] = [sample('lock', 1, 100, 2), sample('ticket', 1, 800, 8)];
  own.push(sample('lock', 64, 10, 0.1), sample('ticket', 64, 200, 1));
  const other = own.map((each) => ({ ...each, per_second: each.per_second / 4 }));
  const measures = featureMeasures(own, other);
  const figures = ['over_lock', 'cpu_over_lock', 'over_other'];
  t.strictSame(
    figures.map((figure) => measures[`empty.go.64.ticket.${figure}`]?.median),
    [0.05, 5, 4],
  );
});
