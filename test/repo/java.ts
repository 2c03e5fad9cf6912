/** Runs Maven on one of the JDKs that the Java client is tested with. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import { projectFile } from './paths.js';

export const { findJdk, OLDEST_JAVA, PINNING_JAVA, NEWEST_JAVA } = (await import(
  projectFile('test/repo/jdks.mjs')
)) as Record<'OLDEST_JAVA' | 'PINNING_JAVA' | 'NEWEST_JAVA', number> & {
  findJdk(version?: number): string | undefined;
};

/** The client's source files that need Spring, ShedLock or JUnit to compile. */
export const NEEDS_LIBRARY = /^Holdfast(Lock|Extension)/;

/** Two tests may fetch the same file at once, so neither may go on with the other's download. */
const FLAGS = ['-B', '-ntp', '-Daether.connector.resumeDownloads=false'];

export function javaHome(version = OLDEST_JAVA): string {
  const home = findJdk(version);
  if (home === undefined) throw new Error(`there is no JDK ${version} on this machine`);
  return home;
}

export interface MavenOptions {
  readonly version?: number;
  readonly environment?: Readonly<Record<string, string>>;
}

/** Resolves with the output. The message of a failure has it too. */
export async function maven(
  cwd: string,
  words: readonly string[],
  { version, environment }: MavenOptions = {},
): Promise<string> {
  const env = { ...process.env, ...environment, JAVA_HOME: javaHome(version) };
  const run = promisify(execFile)('mvn', [...FLAGS, ...words], { cwd, env, maxBuffer: 1e8 });
  const { stdout } = await run.catch((error: { stdout?: string; message: string }) => {
    // Maven names what has failed last on stdout. The message has stderr, with the tests' logs.
    throw new Error(`${error.stdout?.slice(-6_000)}\n${error.message.slice(-2_000)}`);
  });
  return stdout;
}

/** Fetches one jar into `directory`, and returns its path. */
export async function mavenJar(artifact: string, directory: string): Promise<string> {
  const copy = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy';
  await maven(directory, [copy, `-Dartifact=${artifact}`, `-DoutputDirectory=${directory}`]);
  return path.join(directory, `${artifact.split(':').slice(1).join('-')}.jar`);
}
