import { readFileSync } from 'node:fs';
import t from 'tap';
import { projectFile } from './paths.js';

const read = (file: string): string => readFileSync(projectFile(file), 'utf8');

t.test('the Python package has the version of package.json', async (t) => {
  const version = /^version = "(.*)"$/m.exec(read('src/clients/python/pyproject.toml'))?.[1];
  t.equal(version, JSON.parse(read('package.json')).version);
});

t.test('so has the Java package', async (t) => {
  const version = /^ {2}<version>(.*)<\/version>$/m.exec(read('src/clients/java/pom.xml'))?.[1];
  t.equal(version, JSON.parse(read('package.json')).version);
});

t.test('so has the chart', async (t) => {
  const { version } = JSON.parse(read('package.json'));
  t.match(read('docs/deploy/chart/Chart.yaml'), `version: ${version}\nappVersion: ${version}\n`);
});
