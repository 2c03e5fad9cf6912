/** Turns the runner's arguments into jobs, by the rows of test/tiers.txt. */

import path from 'node:path';
import { listFiles, root } from '../../src/tools/project.mjs';
import { CHECKS } from './checks.mjs';
import { groupFiles } from './shared-process.mjs';
import { covers, groupsOf, isTestFile, rowOf, tableProblems } from './table.mjs';

/** A new file can be run by its name before it has a row. */
const NO_ROW = { name: '', kind: 'files', tier: 'no row', seconds: 0, options: [], needs: [] };

/** `long:interfaces` is an alias for these groups. */
const INTERFACES = ['long:cli', 'long:streams', 'long:shards', 'long:security'];

/** `gate` includes the quick tier, and `long` all of its groups. */
function tiersOf(rows, word) {
  const long = groupsOf(rows).map((group) => `long:${group}`);
  if (word === 'quick') return ['quick'];
  if (word === 'gate') return ['quick', 'gate'];
  if (word === 'long') return long;
  if (word === 'long:interfaces') return INTERFACES;
  if (!word.startsWith('long:')) return undefined;
  if (long.includes(word)) return [word];
  throw new Error(`there is no group ${word.slice(5)}; there are ${groupsOf(rows).join(', ')}`);
}

/** The test files of a path from the root, or of a name as the table writes it. */
function filesOf(testFiles, word) {
  const fromRoot = path.relative(root, path.resolve(root, word));
  for (const name of [fromRoot, path.join('test', word).replace(/\/$/, '')]) {
    const isNamed = (file) => [file, file.replace(/\.(test|accept)\.ts$/, '')].includes(name);
    const files = testFiles.filter((file) => isNamed(file) || file.startsWith(`${name}/`));
    if (files.length > 0) return files;
  }
  throw new Error(
    `there is no tier, check or test file for ${word}. Give a path from the project's root to a ` +
      '.test.ts file or a directory, or long:GROUP for a group.',
  );
}

/** The rows that a word selects, each with its test files if it has any. */
function choose(rows, testFiles, word) {
  const tiers = tiersOf(rows, word);
  if (tiers !== undefined) {
    const problems = tableProblems(rows);
    if (problems.length > 0) throw new Error(problems.join('\n'));
    const isOf = (row, file) => covers(row, file) && (row.isRepeat || rowOf(rows, file) === row);
    const inTiers = rows.filter(({ tier }) => tiers.includes(tier));
    return inTiers.map((row) => [row, testFiles.filter((file) => isOf(row, file))]);
  }
  if (Object.hasOwn(CHECKS, word)) return [[rows.find(({ name }) => name === `check ${word}`), []]];
  return filesOf(testFiles, word).map((file) => [rowOf(rows, file) ?? NO_ROW, [file]]);
}

/** A repeat of a file keeps the needs, options and time of the file's own row. */
function fileJob(rows, row, files) {
  const own = rowOf(rows, files[0]) ?? NO_ROW;
  const both = (field) => [...new Set([...own[field], ...row[field]])];
  const what = files.length === 1 ? files[0] : `${path.dirname(files[0])}/`;
  // A directory's time is that of the process that its own files share.
  const secondsIn = ({ name, seconds }) =>
    !name.endsWith('/') || what === `test/${name}` ? seconds : 0;
  const options = both('options').flatMap((each) =>
    each === 'uws' ? ['node20', 'threads'] : each,
  );
  return {
    ...row,
    name: row.isRepeat ? `${what} (${row.options.join(' ')})` : what,
    files,
    seconds: secondsIn(row) || secondsIn(own),
    options,
    needs: [...both('needs'), ...options.filter((option) => option === 'node20')],
  };
}

/**
 * The jobs that these words select, the quick tier by default. A job is a row with the `files` that
 * one process runs; a check or command has none. Throws for a word that selects nothing, and
 * for a tier while the table is incomplete.
 */
export function select(rows, words, isFull = false) {
  const testFiles = listFiles(['test']).filter(isTestFile);
  const chosen = new Map();
  for (const word of words.length > 0 ? words : ['quick']) {
    for (const [row, files] of choose(rows, testFiles, word)) {
      chosen.set(row, new Set([...(chosen.get(row) ?? []), ...files]));
    }
  }
  return [...chosen].flatMap(([row, files]) => {
    if (row.kind !== 'files') return [{ ...row, files: [] }];
    const groups = groupFiles([...files], isFull || row.options.includes('full'));
    return groups.map((group) => fileJob(rows, row, group));
  });
}
