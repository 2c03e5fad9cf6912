/** The section of the Benchmarks page that compares the Java client with other JVM libraries. */
import { table } from '../../test/docs/generate/markdown-table.js';
import { JAVA_CASES, JAVA_SERVICES, type JavaService } from '../java/plan.js';
import { format } from '../reports/spread.js';
import { withRange } from './cells.js';
import { measureOf, type Results } from './results.js';

export function javaSection({ runs: { java: run } }: Results): string[] {
  const services = Object.keys(JAVA_SERVICES) as JavaService[];
  const rows = JAVA_CASES.flatMap(({ key, title }) =>
    services
      .filter((service) => service !== 'typescript' || key !== 'hot')
      .map((service) => {
        const measure = (what: string) => measureOf(run, `${key}_${what}_${service}`);
        const isOwn = service === 'holdfast';
        return [
          title,
          isOwn ? '**Holdfast**' : JAVA_SERVICES[service],
          // Under contention, acquires and releases differ too much for one median.
          key === 'hot' ? '' : format(measure('p50_ms_on').median),
          withRange(measure('on')),
          isOwn ? '' : withRange(measure('over')),
        ];
      }),
  );
  const head = ['load', 'library', 'median, ms', 'operations/s', 'Holdfast’s rate ÷ this'];
  return [
    '## Java',
    `Each caller is a thread in one warm JVM, which takes and releases the library’s usual lock.
Curator and jetcd are connected to the leader of five servers. **Redisson ran on one server,** so it
waits for no majority, and a failure of that server can lose its locks. Its usual lock is not fair,
and has no token.`,
    table(head, rows),
    `The versions were ${new Intl.ListFormat('en-GB').format(run.versions)}.`,
  ];
}
