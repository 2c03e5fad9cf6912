/** Spring Boot with JPA gets SIGTERM between a read and its write, and loses no update. */
import fs from 'node:fs';
import path from 'node:path';
import type { Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import { buildAdapter } from '../../clients/adapters/build.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { type Holder, PATIENCE_MS } from '../../guards/example-holder.js';
import { startHolder } from '../../guards/stops/programs.js';
import { javaHome, maven } from '../../repo/java.js';
import { projectFile } from '../../repo/paths.js';
import { run } from '../package/project.js';
import { account, duringRead, postgres, type Role, teardown } from './database.js';
import { cluster, codeUnder, scenario } from './scenarios.js';

const project = teardown.directory();
fs.cpSync(projectFile('test/integration/orms/java/jpa'), project, { recursive: true });
await maven(project, ['org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies']);
await buildAdapter('java', project);
const parts = ['classes', 'src/holdfast/classes', 'target/dependency/*'];
const classPath = ['-cp', parts.map((part) => path.join(project, part)).join(path.delimiter)];
fs.writeFileSync(`${project}/Payments.java`, `package example;\n${codeUnder('Spring')}`);
const sources = ['Bank.java', 'Payments.java'];
await run(project, [`${javaHome()}/bin/javac`, ...classPath, '-d', 'classes', ...sources]);

function startBank(t: Test, role: Role, flags: readonly string[]): Promise<Holder> {
  return startHolder(t, [
    ...[`${javaHome()}/bin/java`, '-XX:TieredStopAtLevel=1', ...classPath, 'example.Bank'],
    `--endpoint=${cluster.endpoint(1)}`,
    `--spring.datasource.url=jdbc:postgresql://127.0.0.1:${postgres.port}/postgres?user=${role}`,
    ...flags,
  ]);
}

for (const [form, flags, isInterrupted] of [
  ["the guide's example", [], true],
  ['a plain acquire without a guard', ['--plain'], false],
] as const) {
  scenario(`Spring with JPA: ${form} loses no update under SIGTERM`, async (t) => {
    const holder = await startBank(t, 'holder', flags);
    const rival = await startBank(t, 'rival', flags);
    await using observer = await connect({ endpoints: cluster.endpoints });
    const lock = () => observer.get('accounts/7');
    let theirs: Promise<string> | undefined;
    let token = 0;
    const terminate = async () => {
      token = (await lock()).holder!.token;
      theirs = rival.debit(7);
      await waitFor('the rival to wait', async () => (await lock()).waiters === 1, PATIENCE_MS);
      const closed = holder.prints('the client is closed');
      holder.signal('SIGTERM');
      await closed;
      t.equal((await lock()).holder?.token, token, 'the close keeps the lock');
    };
    await (await duringRead('holder', () => holder.debit(7), terminate)).result;
    if (isInterrupted) {
      const audit = { actor: 'test', reason: 'it would only expire' };
      await observer.admin.forceRelease('accounts/7', { token }, audit);
    }
    t.equal(await theirs, 'ok');
    t.strictSame(await account(), { balance: 80, updates: 2 });
  });
}

scenario('Spring with JPA: a lock inside @Transactional is refused', async (t) => {
  const holder = await startBank(t, 'holder', ['--inside']);
  t.match(await holder.debit(7), /^failed: .*BAD_REQUEST.*inside a Spring transaction/);
  t.strictSame(await account(), { balance: 100, updates: 0 });
});
