/**
 * A released feature level never changes, because a released node could not apply the difference.
 *
 * `HOLDFAST_UPDATE_GOLDEN` has no effect here. When package.json has a new version,
 * `HOLDFAST_FREEZE_LEVELS=1` appends that version and its new levels to feature-levels.txt.
 */
import { readFileSync } from 'node:fs';
import t from 'tap';
import { FEATURE_LEVEL_MAX } from '../../src/schema/commands.js';
import { projectFile } from '../repo/paths.js';
import { levelFacts } from './level-facts.js';
import { except, readRecord, writeRecord } from './record.js';

const RECORD = 'feature-levels';
const FREEZE = 'HOLDFAST_FREEZE_LEVELS=1 npm test -- test/public/feature-levels.test.ts';

function linesUpTo(levelMax: number): string[] {
  return levelFacts()
    .filter(([level]) => level <= levelMax)
    .map(([level, text]) => `level ${level}: ${text}`);
}

const record = readRecord(RECORD);
const frozen = record.filter((line) => line.startsWith('level '));
const releasedLevel = Math.max(0, ...frozen.map((line) => Number(/\d+/.exec(line))));
const current = linesUpTo(releasedLevel);

const isUnchanged = t.strictSame(
  { added: except(current, frozen), removed: except(frozen, current) },
  { added: [], removed: [] },
  `feature levels 1 to ${releasedLevel} are released and must not change: append what is new ` +
    `with the next level, \`level: ${releasedLevel + 1}\` ` +
    '(for a setting or another stored number, see ADDED_AT in test/public/level-facts.ts)',
);

t.strictSame(
  except(linesUpTo(Number.POSITIVE_INFINITY), linesUpTo(FEATURE_LEVEL_MAX)),
  [],
  'nothing needs a level above FEATURE_LEVEL_MAX',
);

const { version } = JSON.parse(readFileSync(projectFile('package.json'), 'utf8'));
const heading = `version ${version}`;
if (process.env['HOLDFAST_FREEZE_LEVELS'] === '1' && isUnchanged && !record.includes(heading)) {
  record.push(heading, ...except(linesUpTo(FEATURE_LEVEL_MAX), frozen));
  writeRecord(RECORD, record);
}
t.ok(record.includes(heading), `the levels of version ${version} are frozen: ${FREEZE} does that`);
