/**
 * A directory of a later feature level is refused; one that is at the level cannot be held below.
 */

import t from 'tap';
import { LockMachine } from '../../../src/core/locks/lock-machine.js';
import { Entry, EntryKind } from '../../../src/core/raft/message.js';
import {
  FEATURE_LEVEL_FLOOR as FLOOR,
  FEATURE_LEVEL_MAX as MAX,
} from '../../../src/schema/commands.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { levelToAnnounce, refuseNewerDirectory } from '../../../src/server/disk/directory-level.js';
import { LogErrorCode } from '../../../src/storage/log/log-error.js';
import { EntryWriter } from '../../../src/wire/disk/entry.js';
import { matchExactly } from '../../repo/match-exactly.js';

/** What a log says whose entries are of these levels. */
function logOf(...levels: number[]): { tail: Entry[] } {
  const writer = new EntryWriter();
  writer.open();
  const tail = levels.map((level, at) => {
    return new Entry(at + 1, 1, EntryKind.Batch, writer.close(1, level, new Uint8Array(16)));
  });
  return { tail };
}

t.test('a log of a later level than this build knows is refused at the start', async (t) => {
  refuseNewerDirectory('data', logOf());
  refuseNewerDirectory('data', logOf(1, MAX));
  t.throws(() => refuseNewerDirectory('data', logOf(1, MAX + 1)), {
    code: LogErrorCode.FormatUnknown,
    message: new RegExp(
      `^data is of feature level ${MAX + 1}; this build knows up to ` +
        `${MAX}\\. Start the newer build`,
    ),
  });
});

t.test('a node announces the configured level, but at least its directory’s', async (t) => {
  const warnings: string[] = [];
  const logger = { warn: (_: object, text: string) => warnings.push(text) };
  const announce = (wanted: number, levels: number[], machine?: LockMachine): number => {
    const start = machine === undefined ? null : { index: 1, term: 1, bytes: 1, machine };
    return levelToAnnounce(wanted, logOf(...levels), start, logger as never);
  };
  t.equal(announce(FLOOR, []), FLOOR);
  t.equal(announce(MAX, [1]), MAX);
  t.same(warnings, []);
  t.equal(announce(FLOOR, [1, MAX]), MAX);
  const raised = new LockMachine(defaultSettings(), new Uint32Array(4));
  raised.raiseLevel(MAX);
  t.equal(announce(FLOOR, [], raised), MAX, 'by its snapshot, with an empty log');
  t.equal(announce(FLOOR - 1, [FLOOR - 1]), FLOOR, 'a stored configuration still opens');
  const passed = `--feature-level-max ${FLOOR} counts as ${MAX}: the cluster is at level ${MAX}`;
  matchExactly(t, warnings, [passed, passed, /counts as \d+: .* as soon as it leads/]);
});
