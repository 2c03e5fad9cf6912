/** The list of conditions on old levels fits the sources, and leaves none out. */
import { readFileSync } from 'node:fs';
import t from 'tap';
import { filesBelow, projectFile } from '../../repo/paths.js';
import { changedSources } from '../../sim/planted/image.js';
import { CONDITIONS } from './conditions.js';

const DIRECTORIES = ['core', 'replica/snapshot', 'schema/shards', 'wire/disk'];
/** The constants for the levels up to 12. */
const LEVEL = `FEATURE_LEVEL_(${[
  'FIRST|WHOLE_DIGEST|ACCESS|PRIMITIVES|UNFINISHED|ISOLATION|SHARDS|SYNC|UNLIMITED_WAITS',
  'WALL_TIME|TAIL|SYNC_V2|NOT_AFTER|REMOVALS|HTTP_SEQUENCES|FLOOR',
].join('|')})\\b`;
const COMPARES = ' ([<>]=?|[=!]==) ';
const CONDITION = new RegExp(
  `${COMPARES}${LEVEL}|${LEVEL}${COMPARES}|(?<!function )\\b(isSyncV2|isShared)\\(`,
);

/** These lines have no patch of their own. */
const OTHER_LINES = [
  // Each caller of isShared and isSyncV2 has one.
  'return featureLevel >= FEATURE_LEVEL_SYNC && shards.isSharded;',
  'return featureLevel >= FEATURE_LEVEL_SYNC_V2;',
  // This is the level of a column, so it decides alike at every level of the cluster.
  'if (level === FEATURE_LEVEL_PRIMITIVES) hash.wordAt(column, slot);',
];

t.test('every condition can be switched', async (t) => {
  for (const condition of CONDITIONS) {
    t.doesNotThrow(() => changedSources([condition]), `${condition.file}: ${condition.find}`);
  }
});

t.test('every comparison with an old level is listed', async (t) => {
  const unlisted: string[] = [];
  for (const file of DIRECTORIES.flatMap((directory) => filesBelow(`src/${directory}`))) {
    const listed = CONDITIONS.filter((each) => `src/${each.file}` === file);
    for (const line of readFileSync(projectFile(file), 'utf8').split('\n')) {
      const isListed = listed.some(({ find }) => line.includes(find));
      if (!isListed && CONDITION.test(line)) unlisted.push(line.trim());
    }
  }
  t.strictSame(unlisted.sort(), OTHER_LINES.toSorted());
});
