/** Compiles the Java client with its adapter, which is among the client's own tests. */
import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { javaHome, mavenJar, NEEDS_LIBRARY, NEWEST_JAVA, OLDEST_JAVA } from '../../repo/java.js';
import type { Patch } from './build.js';

export const JAVA_MAIN = 'src/main/java/holdfast';
export const JAVA_ADAPTER = 'src/test/java/holdfast/conformance';
export const JAVA_SKIPS: Patch = [
  `${JAVA_MAIN}/Clock.java`,
  'return awake + known.lead;',
  'return awake + known.lead + holdfast.conformance.Skipped.nanos();',
];
/** Every scenario starts a JVM, and some start four. */
const QUICK_START = ['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-XX:-UsePerfData', '-Xmx256m'];

/** `client` is a copy of the module. Without its adapters, it needs only the JDK. */
export async function javaCommand(client: string, isNewest: boolean, hasPostgres: boolean) {
  const sources = [JAVA_MAIN, JAVA_ADAPTER].flatMap((directory) =>
    readdirSync(path.join(client, directory))
      .filter((file) => !NEEDS_LIBRARY.test(file))
      .map((file) => path.join(client, directory, file)),
  );
  const [bin, classes] = [
    path.join(javaHome(isNewest ? NEWEST_JAVA : OLDEST_JAVA), 'bin'),
    path.join(client, 'classes'),
  ];
  const flags = ['--release', '17', '-encoding', 'UTF-8', '-XDstringConcat=inline', '-d', classes];
  const forJvm = QUICK_START.map((flag) => `-J${flag}`);
  await promisify(execFile)(path.join(bin, 'javac'), [...forJvm, ...flags, ...sources]);
  const jars = hasPostgres ? [await mavenJar('org.postgresql:postgresql:42.7.15', client)] : [];
  // From a directory, the JVM could load no class while the process can open no file.
  const packing = ['--create', '--no-compress', `--file=${classes}.jar`, '-C', classes, '.'];
  await promisify(execFile)(path.join(bin, 'jar'), [...forJvm, ...packing]);
  const classPath = [`${classes}.jar`, ...jars].join(path.delimiter);
  return [path.join(bin, 'java'), ...QUICK_START, '-cp', classPath, 'holdfast.conformance.Adapter'];
}
