/** The fast path of the encoder writes what the general writer makes of the same values. */

import assert from 'node:assert/strict';
import t from 'tap';
import { Run } from '../../../../src/core/locks/runs/run.js';
import { CommandKind } from '../../../../src/schema/commands.js';
import { encodeOutcome } from '../../../../src/wire/client/reply.js';
import { encodeRunReply } from '../../../../src/wire/client/run-reply.js';
import { OutBuffer } from '../../../../src/wire/msgpack/out-buffer.js';
import { rowOf } from '../../../model/run-row.js';
import { fc } from '../../../repo/fast-check.js';
import { holds, ids, integers, packOurs } from '../oracle.js';

const EDGES = [0x7f, 0xff, 0xffff, 2 ** 31 - 1, 2 ** 32 - 1];
const edges = fc.constantFrom(...EDGES, ...EDGES.map((edge) => edge + 1));
const number = fc.oneof(integers, edges);
const correlations = edges.filter((edge) => edge < 2 ** 32);
const rows = fc.record({
  kind: fc.constantFrom(CommandKind.Acquire, CommandKind.Release),
  entryTime: number,
  revision: number,
  deadline: number,
  ttlMs: correlations,
});

t.test('a grant and a release are encoded alike with numbers of every width', async (t) => {
  holds(
    t,
    fc.property(correlations, rows, ids, (correlation, row, id) => {
      const { kind, entryTime, revision, deadline, ttlMs } = row;
      const run = Object.assign(new Run(), { count: 2, firstRevision: revision - 1 });
      [run.kinds[1], run.tokens[1], run.deadlines[1], run.ttlsMs[1]] = [
        kind,
        revision,
        deadline,
        ttlMs,
      ];
      run.leaseIds.set(
        [0, 4, 8, 12].map((at) => Buffer.from(id).readInt32BE(at)),
        4,
      );
      const [fast, general] = [new OutBuffer(1), new OutBuffer(1)];
      encodeRunReply(fast, correlation, entryTime, run, 1);
      encodeOutcome(general, correlation, rowOf(run, 1, entryTime).outcome);
      const rest = run.isGrant(1) ? [id, revision, revision, deadline, ttlMs] : [revision];
      const wanted = packOurs([correlation, 0, entryTime, false, ...rest]);
      assert.deepEqual([fast.take(), general.take()], [wanted, wanted]);
    }),
    { numRuns: 1_000 },
  );
});
