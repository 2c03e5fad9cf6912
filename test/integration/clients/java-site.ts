/** Runs the Java client's own tests with Maven, against nodes and a database that this starts. */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import pg from 'pg';
import type { Test } from 'tap';
import { PostgresGuard } from '../../../src/guards/index.js';
import { copyClient } from '../../clients/adapters/build.js';
import { Teardown } from '../../clients/teardown.js';
import { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { LONG, Sharded } from '../../cluster/shards/sharded.js';
import { PostgresServer } from '../../guards/servers/postgres-server.js';
import { maven } from '../../repo/java.js';
import { compiledFile, projectFile } from '../../repo/paths.js';

async function startDatabase(test: Teardown): Promise<string> {
  const directory = path.join(test.directory(), 'postgres');
  mkdirSync(directory);
  const server = await PostgresServer.start(directory);
  test.teardown(() => server.close());
  const pool = new pg.Pool({ host: '127.0.0.1', port: server.port, user: 'postgres' });
  await new PostgresGuard<pg.PoolClient>(pool).migrate().finally(() => pool.end());
  return `jdbc:postgresql://127.0.0.1:${server.port}/postgres?user=postgres`;
}

export async function startSite(test: Teardown) {
  const options = { test, nodes: 1, hasSteadyLeader: true };
  const [plain, shards, secured, three, database] = await Promise.all([
    Sharded.start(options, 1),
    Sharded.start(options, 2),
    Cluster.start({ ...options, tls: 'required' }),
    Cluster.start({ ...options, nodes: 3 }),
    startDatabase(test),
  ]);
  const client = await plain.connect();
  await waitFor('the feature level', () => client.acquire('level', { ...LONG, waitMs: Infinity }));
  await three.settled();
  return {
    TEST_NODE: plain.main.endpointList,
    TEST_SHARDS: shards.main.endpointList,
    TEST_SECOND_SHARD: shards.at('s1').endpointList,
    TEST_THREE_NODES: three.endpointList,
    TEST_TLS_NODE: secured.endpointList,
    TEST_CA_FILE: path.join(secured.certsDirectory, 'ca.crt'),
    TEST_JDBC_URL: database,
    TEST_NODE_PROGRAM: process.execPath,
    TEST_CLI: compiledFile('src/cli/main.ts'),
  };
}

/** One run of JUnit. */
export interface JavaRun {
  readonly version: number;
  /** The only test class to run. */
  readonly only?: string;
  /** The number of users' programs. */
  readonly seeds?: number;
}

/**
 * Makes one assertion for each JUnit test of each run. The JDK of the first run compiles them.
 *
 * @param checks further words for the Maven run that compiles the client and its tests
 */
export async function testJava(t: Test, checks: readonly string[], runs: [JavaRun, ...JavaRun[]]) {
  t.setTimeout(0);
  await using test = new Teardown();
  const module = path.join(test.directory(), 'java');
  copyClient('java', module, []);
  const cases = projectFile('src/clients/go/testdata');
  cpSync(cases, path.join(module, '../go/testdata'), { recursive: true });
  cpSync(projectFile('src/clients/java/.mvn'), path.join(module, '.mvn'), { recursive: true });
  // The formatter also reads the benchmark's workers, whose libraries only the benchmark fetches.
  cpSync(projectFile('loadtest/java'), path.join(module, 'src/bench'), { recursive: true });
  const resident = projectFile('test/soak/residents/java');
  cpSync(resident, path.join(module, 'src/soak'), { recursive: true });
  cpSync(projectFile('test/repo/function-lengths'), `${module}/src/lengths`, { recursive: true });
  const build = [...checks, 'test-compile'];
  const built = maven(module, build, { version: runs[0].version });
  // Idle nodes use CPU time, so they start only after the build.
  if (!(await t.resolves(built, `mvn ${build.join(' ')}`))) return;
  const site = await startSite(test);
  for (const { version, only, seeds = 48 } of runs) {
    const words = ['surefire:test', ...(only === undefined ? [] : [`-Dtest=${only}`])];
    const environment = { ...site, TEST_SEEDS: String(seeds) };
    const ran = maven(module, words, { version, environment });
    // A failed test says more than Maven's failure, so it comes first in the report.
    await Promise.allSettled([ran]);
    assertReports(t, path.join(module, 'target/surefire-reports'));
    await t.resolves(ran, `Java ${version} runs them`);
  }
}

function assertReports(t: Test, reports: string): void {
  const problems = takeReports(reports);
  t.ok(problems.length > 0, 'tests have run');
  for (const [name, problem] of problems) t.equal(problem, undefined, name);
}

/** Each test and its problem. Removes the reports, so that the next run has only its own. */
export function takeReports(reports: string): [string, string | undefined][] {
  mkdirSync(reports, { recursive: true });
  const files = readdirSync(reports).filter((file) => file.endsWith('.xml'));
  const text = files.map((file) => readFileSync(path.join(reports, file), 'utf8')).join('');
  rmSync(reports, { recursive: true });
  const cases = text.split('<testcase name="').slice(1);
  return cases.map((each) => [
    each.slice(0, each.indexOf('"')),
    /<(failure|error|skipped)[\s\S]{0,2000}/.exec(each)?.[0],
  ]);
}
