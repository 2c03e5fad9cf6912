/** Finds the programs that the `java` profile needs, and builds its workers. */
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { messageOf } from '../../src/collections/error-message.js';
import { javaHome, maven, NEEDS_LIBRARY } from '../../test/repo/java.js';
import { projectFile, projectRoot } from '../../test/repo/paths.js';
import { requirePrograms } from '../languages/programs.js';
import { say } from '../meters/window.js';
import { ETCD_ADVICE, Etcd } from '../peers/etcd.js';
import { firstLine } from '../peers/peer.js';
import { Redlock, VALKEY_ADVICE } from '../peers/redlock.js';
import { ZooKeeper } from '../peers/zookeeper.js';
import { EXIT_UNAVAILABLE, UsageError } from '../usage-error.js';

/** The class of each library's worker, which for a peer is also a profile of pom.xml. */
export const LIBRARIES = ['Holdfast', 'Curator', 'Jetcd', 'Redisson'] as const;
export type Library = (typeof LIBRARIES)[number];

const SOURCES = projectFile('loadtest/java');
const CLIENT = 'src/clients/java/src/main/java/holdfast';
const CLASS_PATH = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath';
const classPaths = new Map<Library, string>();

/** Returns the versions for the report. Throws UsageError, which names all that is missing. */
export function requireJavaPrograms(): string[] {
  const zooKeeper = new ZooKeeper().version();
  const installed = {
    'Maven and a JDK: apt-get install maven default-jdk-headless': firstLine('mvn', '-q', '-v'),
    'ZooKeeper: apt-get install zookeeper': zooKeeper && `ZooKeeper ${zooKeeper.split(',')[0]}`,
    [`etcd: ${ETCD_ADVICE}`]: new Etcd().version(),
    [`Valkey: ${VALKEY_ADVICE}`]: new Redlock().version(),
  };
  const [, ...servers] = requirePrograms(installed, 'java');
  const pom = readFileSync(path.join(SOURCES, 'pom.xml'), 'utf8');
  const pins = [...pom.matchAll(/ {10}<artifactId>(.*)<.*\n.*<version>(.*)</g)];
  const java = firstLine(path.join(javaHome(), 'bin/java'), '--version') as string;
  return [java, ...servers, ...pins.map(([, name, version]) => `${name} ${version}`)];
}

/** The client's files in the checkout at `root`, without those that need other libraries. */
export function clientSources(root: string): string[] {
  const files = readdirSync(path.join(root, CLIENT));
  return files
    .filter((file) => !NEEDS_LIBRARY.test(file))
    .map((file) => path.join(root, CLIENT, file));
}

export async function compileJava(
  sources: readonly string[],
  classPath: string,
  classes: string,
): Promise<void> {
  const flags = ['-encoding', 'UTF-8', '-proc:none', '-cp', classPath, '-d', classes];
  await promisify(execFile)(path.join(javaHome(), 'bin/javac'), [...flags, ...sources]);
}

/** Compiles the files against a library into `classes`. Resolves with the class path to run. */
export async function compileWith(
  library: Library,
  files: readonly string[],
  classes: string,
): Promise<string> {
  const sources = [...files];
  let classPath = classes;
  if (library === 'Holdfast') {
    sources.push(...clientSources(projectRoot));
  } else {
    await maven(SOURCES, [`-P${library}`, CLASS_PATH, `-Dmdep.outputFile=${classes}.txt`]);
    classPath += path.delimiter + readFileSync(`${classes}.txt`, 'utf8');
  }
  await compileJava(sources, classPath, classes);
  return classPath;
}

async function build(library: Library): Promise<void> {
  const classes = path.join(tmpdir(), `java-worker-${library}`);
  const sources = ['Worker', library].map((name) => path.join(SOURCES, `${name}.java`));
  classPaths.set(library, await compileWith(library, sources, classes));
}

/** Builds into the benchmark's scratch directory. Rejects with UsageError. */
export async function buildJavaWorkers(): Promise<void> {
  for (const library of LIBRARIES) {
    say(`building the Java worker for ${library}`);
    await build(library).catch((error: unknown) => {
      throw new UsageError(messageOf(error), EXIT_UNAVAILABLE);
    });
  }
}

export function javaWorkerCommand(library: Library, endpoints: readonly string[]): string[] {
  const flags = ['-Xmx512m', '-Dslf4j.internal.verbosity=ERROR'];
  const main = ['-cp', classPaths.get(library) as string, 'bench.Worker'];
  return [path.join(javaHome(), 'bin/java'), ...flags, ...main, library, endpoints.join()];
}
