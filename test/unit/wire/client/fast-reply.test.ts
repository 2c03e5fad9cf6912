/** The fast path of the encoder writes what the general writer makes of the same values. */

import assert from 'node:assert/strict';
import t from 'tap';
import { Outcome } from '../../../../src/core/locks/outcome.js';
import { CommandKind } from '../../../../src/schema/commands.js';
import { isFastOutcome, putFastOutcome } from '../../../../src/wire/client/fast-reply.js';
import { fc } from '../../../repo/fast-check.js';
import { holds, ids, integers, packOurs } from '../oracle.js';

const EDGES = [0x7f, 0xff, 0xffff, 2 ** 31 - 1, 2 ** 32 - 1];
const edges = fc.constantFrom(...EDGES, ...EDGES.map((edge) => edge + 1));
const number = fc.oneof(integers, edges);
const correlations = edges.filter((edge) => edge < 2 ** 32);
const outcomes = fc.record({
  kind: fc.constantFrom(CommandKind.Acquire, CommandKind.Release),
  entryTime: number,
  token: number,
  revision: number,
  deadline: number,
  ttlMs: number,
});

t.test('a grant and a release are encoded correctly with numbers of every width', async (t) => {
  const bytes = new Uint8Array(128);
  holds(
    t,
    fc.property(correlations, outcomes, ids, (correlation, fields, id) => {
      const outcome = Object.assign(new Outcome(), fields);
      const words = new DataView(id.buffer, id.byteOffset);
      outcome.id0 = words.getInt32(0);
      outcome.id1 = words.getInt32(4);
      outcome.id2 = words.getInt32(8);
      outcome.id3 = words.getInt32(12);
      const { kind, entryTime, token, revision, deadline, ttlMs } = fields;
      const rest =
        kind === CommandKind.Acquire ? [id, token, revision, deadline, ttlMs] : [revision];
      assert.ok(isFastOutcome(outcome));
      const end = putFastOutcome(new DataView(bytes.buffer), 3, correlation, outcome);
      assert.deepEqual(bytes.slice(3, end), packOurs([correlation, 0, entryTime, false, ...rest]));
    }),
    { numRuns: 1_000 },
  );
});
