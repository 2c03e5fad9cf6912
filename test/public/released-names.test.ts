/**
 * The records have every name of the last release. The other tests compare the code with the
 * records, so without this one a name could be removed together with its line.
 */
import t from 'tap';
import { fileAt, LAST_RELEASE_COMMIT, testWithOldBuild } from '../model/older-build.js';
import { chartNames } from './chart.js';
import { mysqlNames } from './mysql.js';
import { except, linesOf, readRecord } from './record.js';

const RECORDS = ['go', 'java', 'javascript', 'python', 'service', 'typescript'];
/** Version 0.5.0 has these too, although its own record lacks them. */
const UNRECORDED = ['route GET /v1/ws', 'header holdfast-cluster'];

testWithOldBuild(t, 'no record has lost a name of the last release', async (t) => {
  const read = (file: string): string => fileAt(LAST_RELEASE_COMMIT, file);
  const recorded = (name: string) => [name, linesOf(read(`test/public/${name}.txt`))] as const;
  const released = [
    ...RECORDS.map((name) => recorded(`${name}-names`)),
    recorded('feature-levels'),
    recorded('openapi-order'),
    ['service-names', UNRECORDED] as const,
    ['chart-names', chartNames(read)] as const,
    ['mysql-names', mysqlNames(read)] as const,
  ];
  for (const [name, lines] of released) {
    t.ok(lines.length > 0, `the release has ${lines.length} lines of ${name}`);
    t.strictSame(except(lines, readRecord(name)), [], `${name}.txt keeps them all`);
  }
});
