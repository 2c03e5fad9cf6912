/** Bugs to plant in the log, snapshots and wire formats. */
import { AIM_EVERY } from '../plan.js';
import type { Plant } from './plants.js';

export const STORAGE_PLANTS: readonly Plant[] = [
  {
    name: 'storage: the checksum of a record is not looked at',
    file: 'storage/log/record.ts',
    find: 'if (crc32(record.subarray(CHAIN)) !== this.crc) return false;',
    replace: '',
  },
  {
    name: 'storage: the chain of records is not looked at',
    every: AIM_EVERY['damaged data'],
    file: 'storage/log/verify.ts',
    find: 'if (this.anchored && this.header.predecessorCrc !== this.lastCrc) {',
    replace: 'if (this.anchored && this.header.predecessorCrc < 0) {',
  },
  {
    name: 'storage: a cut leaves the newer segments in place',
    file: 'storage/log/segmented-log.ts',
    find: 'while (this.segments.length > 1 && this.newest.first >= from) this.removeNewest();',
    replace: '',
  },
  {
    name: 'storage: the chain goes on from the records that were cut',
    file: 'storage/log/segmented-log.ts',
    find: 'this.lastCrc = from > this.firstIndex ? this.headerOf(from - 1).crc : CHAIN_START;',
    replace: '',
  },
  {
    name: 'storage: the vote is stored without its node',
    file: 'storage/log/state-store.ts',
    find: 'this.save({ ...this.state, term, votedFor });',
    replace: 'this.save({ ...this.state, term, votedFor: 0 * votedFor });',
  },
  {
    name: 'storage: the checksum of term and vote is not looked at',
    every: AIM_EVERY['damaged data'],
    file: 'storage/log/state-record.ts',
    find: "if (crc32(bytes.subarray(4)) !== view.getUint32(0)) return 'has a wrong checksum';",
    replace: '',
  },
  {
    name: 'storage: a file that was cut is mapped',
    file: 'storage/log/meta-page.ts',
    find: '(size < wanted &&',
    replace: '(size < 0 &&',
  },
  {
    name: 'storage: what waits for the disk leaves when any write is done',
    file: 'replica/turn.ts',
    find: 'if (first.appendId > appendId) break;',
    replace: '',
  },
  {
    name: 'storage: a segment with the first entry that is still needed is dropped',
    file: 'storage/log/segmented-log.ts',
    find: 'this.segments[0]!.last',
    replace: 'this.segments[0]!.first',
  },
  {
    name: 'storage: an order is told durable before its commit',
    file: 'storage/log/group-commit.ts',
    find: 'this.log.persist();\n    this.events.onDurable(this.durableAppendId);',
    replace: 'this.events.onDurable(this.durableAppendId);\n    this.log.persist();',
  },
  {
    name: 'storage: a cut leaves its records in the write-ahead tail',
    file: 'storage/log/segmented-log.ts',
    find: 'this.tail?.endLap();',
    replace: '',
  },
  {
    name: 'storage: a start ignores the write-ahead tail',
    file: 'storage/log/verify.ts',
    find: 'found.values.slice(next - found.first)',
    replace: 'found.values.slice(0, 0)',
  },
  {
    name: 'storage: a wiped disk is let in by its old node id',
    file: 'net/peers/membership.ts',
    find: 'if (!isSameBytes(hello.diskId, member.diskId)) {',
    replace: 'if (hello.diskId.length !== member.diskId.length) {',
  },
  {
    name: 'snapshots: request results are not written',
    file: 'core/locks/snapshot/writer.ts',
    find: '(!results.isLive(slot))',
    replace: '(results.isLive(slot) || slot >= 0)',
  },
  {
    name: 'snapshots: waits get new places',
    file: 'core/locks/snapshot/writer.ts',
    find: '(slot) => state.waits.place[slot] as number)',
    replace: '(slot) => -(state.waits.place[slot] as number))',
  },
  {
    name: 'snapshots: log is dropped before the snapshot is durable',
    file: 'server/disk/snapshot-jobs.ts',
    find:
      "  yield { kind: 'directory', job: 'publishDraft', index };\n" +
      '  snapshotSender.index = index;\n' +
      "  const firstIndex = (yield { kind: 'drop', before: logFrom }) as number;",
    replace:
      "  const firstIndex = (yield { kind: 'drop', before: logFrom }) as number;\n" +
      "  yield { kind: 'directory', job: 'publishDraft', index };\n  snapshotSender.index = index;",
  },
  {
    name: 'snapshots: one is taken whatever its digest is',
    every: AIM_EVERY['damaged data'],
    file: 'storage/snapshots/restore.ts',
    find: 'digest === manifest.digest',
    replace: 'digest.length > 0',
  },
  {
    name: 'snapshots: the checksum of a chunk is not looked at',
    every: AIM_EVERY['damaged data'],
    file: 'storage/snapshots/snapshot-files.ts',
    find: 'crc32(bytes) === chunk.crc',
    replace: 'crc32(bytes) >= 0',
  },
  {
    name: 'snapshots: a chunk that an earlier try has left is not synced',
    file: 'net/peers/snapshot-fetch.ts',
    find: 'writeChunk(directory, name, kept, keys);',
    replace: '',
  },
  {
    name: 'snapshots: results begin to count anew',
    file: 'core/locks/snapshot/restorer.ts',
    find: 'state.results.lastOrdinal = lastOrdinal;',
    replace: 'state.results.lastOrdinal = Math.min(0, lastOrdinal);',
  },
  {
    name: 'snapshots: an install leaves the old log where it was',
    file: 'storage/log/group-commit.ts',
    find: 'if (request.resetTo !== 0) this.log.reset(request.resetTo);',
    replace: '',
  },
  {
    name: 'snapshots: a start keeps a log that ends before its snapshot',
    every: AIM_EVERY['damaged data'],
    file: 'storage/log/verify.ts',
    find: 'log.reset(baseIndex);\n  return',
    replace: 'return',
  },
  {
    name: 'snapshots: a failed sync of a folder is swallowed',
    file: 'storage/sync-directory.ts',
    find: '  try {\n    fs.fsyncSync(handle);\n  }',
    replace: '  try {\n    fs.fsyncSync(handle);\n  } catch {}',
  },
  {
    name: 'snapshots: a draft whose write failed is made again',
    file: 'server/disk/snapshot-jobs.ts',
    find: 'if (error instanceof FailedWrite) throw error;\n    logger.error(',
    replace: 'logger.error(',
  },
  {
    name: 'snapshots: one whose write failed is fetched again',
    file: 'server/disk/snapshot-jobs.ts',
    find: 'if (error instanceof FailedWrite) throw error;\n    logger.warn(',
    replace: 'logger.warn(',
  },
  {
    name: 'snapshots: a rename counts before it is durable',
    file: 'storage/snapshots/snapshot-directory.ts',
    find: 'fs.renameSync(from, to);\n  syncDirectory(path.dirname(to));',
    replace: 'fs.renameSync(from, to);',
  },
  {
    name: 'wire: the checksum of a peer frame is not looked at',
    file: 'wire/peer/messages.ts',
    find: 'return checksum(body) === u32At(bytes, start + 4);',
    replace: 'return checksum(body) >= 0;',
  },
  {
    name: 'wire: a refused append arrives as an accepted one',
    file: 'wire/peer/messages.ts',
    find: 'bytes[start + 2] === 1;',
    replace: 'bytes[start + 2] === 2;',
  },
  {
    name: 'wire: the wait is read as the TTL',
    file: 'wire/client/field-decoder.ts',
    find: 'record[names[0] as string] = value;',
    replace: "record[field.key === 'waitMs' ? 'ttlMs' : field.key] = value;",
  },
  {
    name: 'wire: a reply tells the deadline as its cluster time',
    file: 'wire/client/reply.ts',
    find: 'highOf(outcome.entryTime), outcome.entryTime',
    replace: '0, Math.max(0, outcome.entryTime - 300)',
  },
  {
    name: 'wire: acknowledged singles are read as a mark',
    file: 'wire/client/acknowledged.ts',
    find: 'command.acknowledged[single]',
    replace: 'command.cumulativeAck',
  },
];
