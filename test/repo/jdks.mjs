/** Finds the JDKs that the Java client is tested on. */

import fs from 'node:fs';
import path from 'node:path';

export const OLDEST_JAVA = 17;
/** The long-term release whose virtual threads pin their carriers inside a monitor. */
export const PINNING_JAVA = 21;
export const NEWEST_JAVA = 25;

function versionOf(home) {
  if (!fs.existsSync(path.join(home, 'bin/javac'))) return 0;
  const release = path.join(home, 'release');
  const text = fs.existsSync(release) ? fs.readFileSync(release, 'utf8') : '';
  return Number(/JAVA_VERSION="(\d+)/.exec(text)?.[1] ?? 0);
}

/** Returns its home, or undefined. A later one stands in for the oldest or the newest. */
export function findJdk(version = OLDEST_JAVA) {
  const { JAVA_HOME, HOLDFAST_TEST_TOOLS_BIN: tools } = process.env;
  const system = fs.existsSync('/usr/lib/jvm') ? fs.readdirSync('/usr/lib/jvm') : [];
  const links = tools ? ['javac', `javac${PINNING_JAVA}`].map((each) => `${tools}/${each}`) : [];
  const homes = [
    ...(JAVA_HOME ? [JAVA_HOME] : []),
    ...system.map((name) => path.join('/usr/lib/jvm', name)),
    ...links.filter(fs.existsSync).map((link) => path.resolve(fs.realpathSync(link), '../..')),
  ];
  const fits = (found) => found === version || (found > version && version !== PINNING_JAVA);
  return homes
    .filter((home) => fits(versionOf(home)))
    .sort((a, b) => versionOf(a) - versionOf(b))[0];
}
