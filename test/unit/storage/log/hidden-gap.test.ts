/** A hidden commit is recovered although a frame or a segment follows it. */
import fs from 'node:fs';
import path from 'node:path';
import t, { type Test } from 'tap';
import { dataFile, Environment } from '../../../../src/storage/log/environment.js';
import { META } from '../../../../src/storage/log/meta-page.js';
import { segmentDirectory } from '../../../../src/storage/log/segment-files.js';
import { checkDirectory } from '../../../../src/storage/scrub/directory-check.js';
import { readIdentity } from '../../../../src/storage/scrub/state-check.js';
import { createTail, WriteAheadTail } from '../../../../src/storage/tail/write-ahead-tail.js';
import { damageEntry, logOf, openFixture } from '../scrub/scrub-fixture.js';
import { lockEntry } from '../snapshots/snapshot-maker.js';
import { openLocal } from './local-log.js';

const FOLLOWERS = ['frame', 'segment'] as const;
type Follower = (typeof FOLLOWERS)[number];

const segmentOf = (directory: string, first: number) => segmentDirectory(logOf(directory), first);

/** The last commit to segment 1 has the entries 3 and 4, in `term`. Segment 5 has entry 5. */
async function written(t: Test, directory: string, term = 1): Promise<string> {
  const { log, driver, append } = await openFixture(t, { directory });
  await append(2);
  const hardState = { term: 2, votedFor: 1 };
  await driver.append({ hardState, entries: [lockEntry(3, term), lockEntry(4, term)] });
  await log.seal();
  await driver.append({ entries: [lockEntry(5, 2)] });
  await log.close();
  return directory;
}

function moveToTail(directory: string): void {
  const environment = Environment.open(segmentOf(directory, 5));
  const values = [environment.get(5)!.slice()];
  environment.endReads();
  environment.close();
  Environment.delete(environment.directory);
  const { diskId } = readIdentity(directory).state!;
  const tail = new WriteAheadTail(logOf(directory), diskId, createTail(logOf(directory), diskId));
  tail.tryWrite({ first: 5, values }, true);
  tail.close();
}

/** Hides the commit of 3 and 4. In term 2, these are not the entries that 5 was appended to. */
async function hiddenBefore(t: Test, follower: Follower, term = 1): Promise<string> {
  const root = t.testdir({});
  const directory = await written(t, path.join(root, 'node'));
  const source = term === 1 ? directory : await written(t, path.join(root, 'other'), term);
  if (follower === 'frame') moveToTail(directory);
  const bytes = fs.readFileSync(dataFile(segmentOf(source, 1)));
  const [one, two] = [META.transaction, bytes.readUInt32LE(META.pageBytes) + META.transaction];
  bytes[bytes[one]! > bytes[two]! ? one : two] = 0;
  fs.writeFileSync(dataFile(segmentOf(directory, 1)), bytes);
  return directory;
}

function expectRefusal(t: Test, directory: string, message: RegExp): void {
  const file = dataFile(segmentOf(directory, 1));
  const before = fs.readFileSync(file);
  t.equal(checkDirectory(directory).faults[0]?.kind, 'log');
  t.throws(() => openLocal(directory), message);
  t.ok(before.equals(fs.readFileSync(file)), 'the segment is left as it was');
}

for (const follower of FOLLOWERS) {
  t.test(`a hidden commit fills the gap before a ${follower}`, async (t) => {
    const directory = await hiddenBefore(t, follower);
    // As an earlier start leaves it that was killed during the recovery.
    fs.mkdirSync(path.join(segmentOf(directory, 1), 'recovering'));
    for (let start = 0; start < 2; start += 1) {
      const { faults, log, replay } = checkDirectory(directory);
      t.strictSame([faults, log.last, replay?.end.index], [[], 5, 5]);
      const { found, abandon } = openLocal(directory);
      abandon();
      t.equal(found.lastIndex, 5);
    }
    const environment = Environment.open(segmentOf(directory, 1));
    t.strictSame([...environment.keys()].slice(0, 4), [1, 2, 3, 4]);
    environment.close();
  });

  t.test(`a gap before a ${follower} is refused if a hidden record is damaged`, async (t) => {
    const directory = await hiddenBefore(t, follower);
    damageEntry(directory, 4);
    expectRefusal(t, directory, /index 3 is missing before/);
  });

  t.test(`hidden records that a ${follower} does not continue are refused`, async (t) => {
    expectRefusal(t, await hiddenBefore(t, follower, 2), /index 5 does not follow/);
  });
}
