/** What earlier releases have stored replays as it did in those releases (I11). */
import t from 'tap';
import { projectFile } from '../../repo/paths.js';
import { RECORDS_DIRECTORY, readOldLogs } from './records.js';
import { checkOldLog } from './replay.js';

const LEVEL_RECORDED_MAX = 12;
const logs = readOldLogs(projectFile(RECORDS_DIRECTORY));

for (let level = 1; level <= LEVEL_RECORDED_MAX; level += 1) {
  t.test(`logs and snapshots of level ${level} give what they gave in their release`, async (t) => {
    const ofLevel = logs.filter((log) => log.level === level);
    t.ok(ofLevel.length > 0, 'there are records');
    for (const log of ofLevel) t.doesNotThrow(() => checkOldLog(log), log.name);
  });
}
