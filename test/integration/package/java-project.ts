/** A user's Maven project, whose only dependency is the Java client. */
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { javaHome, maven } from '../../repo/java.js';
import { examples } from '../clients/guide-examples.js';
import { run } from './project.js';

interface Published {
  readonly group: string;
  readonly version: string;
  /** A directory with the layout of a Maven repository. */
  readonly repository: string;
}

/** Runs the guide's first example. Resolves with its output, and with the jars that it needed. */
export async function runFirstExample(directory: string, from: Published, endpoint: string) {
  const blocks = codeBlocks(readPage('docs/guide/install.md'));
  const dependency = blocks
    .find(({ language }) => language === 'xml')
    ?.text.replace('VERSION', from.version)
    .replace('>holdfast<', `>${from.group}<`);
  const pom = `<project><modelVersion>4.0.0</modelVersion>
  <groupId>user</groupId><artifactId>app</artifactId><version>1</version>
  <properties><maven.compiler.release>17</maven.compiler.release></properties>
  <repositories>
    <repository><id>own</id><url>${pathToFileURL(from.repository)}</url></repository>
  </repositories>
  <dependencies>${dependency}</dependencies></project>`;
  fs.writeFileSync(path.join(directory, 'pom.xml'), pom);
  fs.mkdirSync(path.join(directory, 'src/main/java'), { recursive: true });
  const program = examples('java')[0]!.replace(/127\.0\.0\.1:740\d/g, endpoint);
  fs.writeFileSync(path.join(directory, 'src/main/java/Reports.java'), program);
  const plugin = (name: string): string => `org.apache.maven.plugins:maven-${name}`;
  await maven(directory, [
    plugin('compiler-plugin:3.16.0:compile'),
    plugin('dependency-plugin:3.11.0:copy-dependencies'),
  ]);
  const classPath = ['target/classes', 'target/dependency/*'].join(path.delimiter);
  const output = await run(directory, [`${javaHome()}/bin/java`, '-cp', classPath, 'Reports']);
  return { output, jars: fs.readdirSync(path.join(directory, 'target/dependency')) };
}
