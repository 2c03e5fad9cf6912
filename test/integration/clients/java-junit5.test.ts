/** The Java example of the guide to testing runs with JUnit 5, and `holdfast` on the PATH. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { copyClient } from '../../clients/adapters/build.js';
import { Teardown } from '../../clients/teardown.js';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { maven } from '../../repo/java.js';
import { compiledFile } from '../../repo/paths.js';

const JUNIT_5 = '5.14.4';

t.setTimeout(0);

t.test('an extension that was compiled with JUnit 6 runs the example with JUnit 5', async (t) => {
  t.setTimeout(0);
  await using test = new Teardown();
  const bin = test.directory();
  const cli = compiledFile('src/cli/main.ts');
  const script = `#!/bin/sh\nexec '${process.execPath}' '${cli}' "$@"\n`;
  fs.writeFileSync(path.join(bin, 'holdfast'), script, { mode: 0o755 });
  const module = path.join(test.directory(), 'java');
  copyClient('java', module, []);
  await maven(module, ['compile']);

  const sources = path.join(module, 'src/test/java');
  fs.rmSync(sources, { recursive: true });
  fs.mkdirSync(sources);
  const blocks = codeBlocks(readPage('docs/guide/testing.md'));
  const { text } = blocks.find(({ language }) => language === 'java')!;
  fs.writeFileSync(path.join(sources, 'InvoicesTest.java'), text);
  const pom = path.join(module, 'pom.xml');
  const version = /(?<=junit-jupiter(-api)?<\/artifactId>\s*<version>)[^<]+/g;
  fs.writeFileSync(pom, fs.readFileSync(pom, 'utf8').replace(version, JUNIT_5));

  const environment = { PATH: `${bin}${path.delimiter}${process.env['PATH']}` };
  const output = await maven(module, ['test', '-Dmaven.main.skip'], { environment });
  t.match(output, 'Tests run: 2, Failures: 0, Errors: 0, Skipped: 0');
  const report = path.join(module, 'target/surefire-reports/TEST-InvoicesTest.xml');
  t.match(fs.readFileSync(report, 'utf8'), `junit-jupiter-api-${JUNIT_5}.jar`);
});
