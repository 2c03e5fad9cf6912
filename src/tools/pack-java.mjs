/** Builds the jar of the Java client, with its sources, its Javadoc and its POM. */

import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { temporaryDirectory } from './packages.mjs';
import { readJson, root } from './project.mjs';

const JAVA = 'src/clients/java';
export const JAVA_GROUP = /^[a-z][a-z\d_-]*(\.[a-z\d][a-z\d_-]*)*$/;

/** The release's files for Java, under the names that a Maven repository gives them. */
export function javaFiles() {
  const stem = `holdfast-client-${readJson('package.json').version}`;
  return ['.jar', '-sources.jar', '-javadoc.jar', '.pom'].map((suffix) => stem + suffix);
}

/**
 * Maven Central accepts only a POM that says where its source is, and who keeps it.
 *
 * @param {string} url
 */
function originOf(url) {
  const text = url.replace(/[&<>]/g, (character) => `&#${character.charCodeAt(0)};`);
  return `  <url>${text}</url>
  <scm><url>${text}</url><connection>scm:git:${text}</connection></scm>
  <developers>
    <developer><name>The Holdfast maintainers</name><url>${text}</url></developer>
  </developers>
`;
}

/**
 * @param {string} output an existing directory
 * @param {string | undefined} group replaces the group id
 * @param {string | undefined} sourceUrl
 * @returns {string[]} the names of the files; none if Maven cannot build them
 */
export function packJava(output, group, sourceUrl) {
  const cwd = temporaryDirectory();
  fs.cpSync(path.join(root, JAVA, 'src/main'), path.join(cwd, 'src/main'), { recursive: true });
  fs.cpSync(path.join(root, 'LICENSE'), path.join(cwd, 'src/main/resources/META-INF/LICENSE'));
  const pom = fs
    .readFileSync(path.join(root, JAVA, 'pom.xml'), 'utf8')
    .replace('<groupId>holdfast<', `<groupId>${group ?? 'holdfast'}<`)
    .replace(/^(?= {2}<licenses>)/m, () => (sourceUrl ? originOf(sourceUrl) : ''))
    .replace(/ *<dependency>((?!<dependency>).)*?<scope>test<.*?<\/dependency>\n/gs, '');
  fs.writeFileSync(path.join(cwd, 'pom.xml'), pom);
  const words = ['-B', '-q', '-Prelease', '-Dmaven.test.skip', 'package'];
  const { status, stdout } = spawnSync('mvn', words, { cwd, encoding: 'utf8' });
  // Operators build a release to get the server, for which they need no Java.
  if (status !== 0) {
    process.stderr.write(stdout ?? '');
    const needs = 'they need Maven, its repository, and a JDK 17 or later';
    console.error(`holdfast: the Java packages are left out; ${needs}`);
    return [];
  }
  const files = javaFiles();
  for (const file of files) {
    const from = file.endsWith('.pom') ? 'pom.xml' : `target/${file}`;
    fs.copyFileSync(path.join(cwd, from), path.join(output, file));
  }
  return files;
}
