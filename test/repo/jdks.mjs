/** Finds the oldest JDK that the Java client supports, and the newest that it is tested on. */

import fs from 'node:fs';
import path from 'node:path';

export const OLDEST_JAVA = 17;
export const NEWEST_JAVA = 25;

function versionOf(home) {
  if (!fs.existsSync(path.join(home, 'bin/javac'))) return 0;
  const release = path.join(home, 'release');
  const text = fs.existsSync(release) ? fs.readFileSync(release, 'utf8') : '';
  return Number(/JAVA_VERSION="(\d+)/.exec(text)?.[1] ?? 0);
}

/** Returns its home, or undefined. A later one stands in for the oldest if that is missing. */
export function findJdk(isNewest) {
  const { JAVA_HOME, HOLDFAST_TEST_TOOLS_BIN: tools } = process.env;
  const system = fs.existsSync('/usr/lib/jvm') ? fs.readdirSync('/usr/lib/jvm') : [];
  const apart = tools && path.join(tools, 'javac');
  const homes = [
    ...(JAVA_HOME ? [JAVA_HOME] : []),
    ...system.map((name) => path.join('/usr/lib/jvm', name)),
    ...(apart && fs.existsSync(apart) ? [path.resolve(fs.realpathSync(apart), '../..')] : []),
  ];
  return homes
    .filter((home) => versionOf(home) >= (isNewest ? NEWEST_JAVA : OLDEST_JAVA))
    .sort((a, b) => versionOf(a) - versionOf(b))[0];
}
