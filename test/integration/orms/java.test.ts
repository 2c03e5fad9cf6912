/** The Java example of "Guard recipes", with the real Spring Boot from Maven Central. */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { buildAdapter } from '../../clients/adapters/build.js';
import { SHORT_WAIT_MS } from '../../guards/stops/every-point.js';
import { javaHome, maven } from '../../repo/java.js';
import { projectFile } from '../../repo/paths.js';
import { run } from '../package/project.js';
import { account, db, teardown } from './database.js';
import {
  attachTrigger,
  cluster,
  codeUnder,
  type Example,
  edited,
  INSERT_KEY,
  scenario,
  start,
  testExample,
} from './scenarios.js';

const project = teardown.directory();
fs.cpSync(projectFile('test/integration/orms/java'), project, { recursive: true });
await maven(project, ['org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies']);
await buildAdapter('java', project);
const libraries = [`${project}/src/holdfast/classes`, `${project}/target/dependency/*`];
const QUICK_START = '-XX:TieredStopAtLevel=1';

async function build(text: string, url: string): Promise<string[]> {
  const { host, username } = new URL(url);
  const classes = path.join(project, createHash('sha256').update(text).digest('hex'));
  const classPath = ['-cp', [classes, ...libraries].join(path.delimiter)];
  fs.writeFileSync(`${project}/Payments.java`, `package example;\n${text}`);
  const javac = [`${javaHome()}/bin/javac`, `-J${QUICK_START}`, ...classPath, '-d', classes];
  if (!fs.existsSync(classes)) await run(project, [...javac, 'Holder.java', 'Payments.java']);
  return [
    ...[`${javaHome()}/bin/java`, QUICK_START, ...classPath, 'example.Holder'],
    `--endpoint=${cluster.endpoint(1)}`,
    `--spring.datasource.url=jdbc:postgresql://${host}/postgres?user=${username}`,
    '--spring.datasource.hikari.maximum-pool-size=2',
  ];
}

const guard = /PostgresGuard\.check.*/;
const spring: Example = {
  name: 'Spring',
  text: codeUnder('Spring'),
  guard,
  skipIfDone: `if (jdbc.queryForList("${INSERT_KEY.replace('ID', '?')}", id).isEmpty()) return 0;`,
  shorten: ['Source, lease)', `Source, lease, java.time.Duration.ofMillis(${SHORT_WAIT_MS}))`],
  lanes: 3,
  begin: 'BEGIN',
  build,
};
testExample(spring);

/** With this setting, a connection outside Spring's transaction looks like one within it. */
function withoutAutoCommit(example: Example): Example {
  const setting = '--spring.datasource.hikari.auto-commit=false';
  return { ...example, build: async (text, url) => [...(await build(text, url)), setting] };
}

const onConnection = (source: string) =>
  `try (var db = ${source}) { PostgresGuard.check(db, lease); }`;
const ownConnection = edited(spring, guard, onConnection('dataSource.getConnection()'));
/** The write has a transaction of its own, as a repository of Spring Data gives it. */
const withoutTransaction = edited(
  edited(
    spring,
    /@Transactional.*/,
    '@Autowired org.springframework.transaction.support.TransactionTemplate own;',
  ),
  /return (jdbc.update.*);/,
  'return own.execute(status -> $1);',
);
const UTILS = 'org.springframework.jdbc.datasource.DataSourceUtils.getConnection(dataSource)';

for (const [mistake, example] of Object.entries({
  'on dataSource.getConnection()': ownConnection,
  'on DataSourceUtils without a transaction': edited(
    withoutTransaction,
    guard,
    onConnection(UTILS),
  ),
})) {
  scenario(
    `Spring: a guard ${mistake} protects nothing, unless the trigger refuses the write`,
    async (t) => {
      const holder = await start(t, withoutAutoCommit(example));
      t.equal(await holder.debit(8), 'ok');
      t.strictSame((await db.query('TABLE holdfast.marks')).rows, []);
      await attachTrigger();
      t.match(await holder.debit(7), /^failed: .*HF002/);
      t.strictSame(await account(), { balance: 100, updates: 0 });
    },
  );
}

scenario(
  "Spring: the guard on a DataSource refuses a call outside Spring's transaction",
  async (t) => {
    const holder = await start(t, withoutAutoCommit(withoutTransaction));
    t.match(await holder.debit(7), /^failed: .*BAD_REQUEST.*needs a transaction/);
    t.strictSame(await account(), { balance: 100, updates: 0 });
  },
);

scenario("Spring: the guard refuses another DataSource than the transaction's", async (t) => {
  const other = 'new org.springframework.jdbc.datasource.DelegatingDataSource(dataSource)';
  const example = edited(spring, 'check(dataSource', `check(${other}`);
  const holder = await start(t, withoutAutoCommit(example));
  t.match(await holder.debit(7), /^failed: .*BAD_REQUEST.*needs a transaction/);
});

scenario('Spring: a call after the commit of another transaction fails loudly', async (t) => {
  const example = withoutAutoCommit(spring);
  const holder = await start(t, {
    ...example,
    build: async (text, url) => [...(await example.build(text, url)), '--after-commit'],
  });
  t.match(await holder.debit(7), /^failed: .*BAD_REQUEST.*inside a Spring transaction/);
});
