/**
 * The fast path of the decoder takes the common operations, and says what the general path says.
 */

import assert from 'node:assert/strict';
import t from 'tap';
import { Command } from '../../../../src/core/locks/command.js';
import { CommandKind, Commands } from '../../../../src/schema/commands.js';
import { Fault } from '../../../../src/schema/faults.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { decodeOperation } from '../../../../src/wire/client/operation.js';
import { decodeOrdinary, NOT_ORDINARY } from '../../../../src/wire/client/ordinary-operation.js';
import { skipAt } from '../../../../src/wire/msgpack/reader.js';
import { fc } from '../../../repo/fast-check.js';
import { bitFlips, holds, packOurs, readBack, validOperations } from '../oracle.js';

const id = fc.uint8Array({ minLength: 16, maxLength: 16 });
const sequence = fc.oneof(fc.integer({ min: 1, max: 300 }), fc.integer({ min: 1, max: 2 ** 45 }));
const optional = fc.oneof(fc.constant(null), fc.nat(300), fc.nat(86_400_000));
const name = fc.stringMatching(/^[a-z0-9/._ä-]{1,60}$/);
const none = fc.constant(null);
/** Request, session, acknowledgement and trace, as the client writes them. */
const head = fc.tuple(sequence, id, fc.oneof(optional, fc.constant([6, 9])), fc.option(id));
const acquireFields = fc
  .tuple(
    name,
    optional,
    fc.oneof(optional, fc.constant(2 ** 32 - 1)),
    fc.integer({ min: 1, max: 3 }),
  )
  .map(([text, ttl, wait, count]) => [text, ttl, wait].slice(0, count));

const plainOperations = fc
  .oneof(
    fc.tuple(fc.constant(CommandKind.Acquire), head, acquireFields),
    fc.tuple(
      fc.constant(CommandKind.Release),
      fc.tuple(none, none, none, fc.option(id)),
      fc.tuple(id),
    ),
  )
  .map(([kind, first, fields]) => packOurs([kind, ...first, ...fields]));

/** Both decoders on the same bytes: the fast one on a command that others have used. */
function compare(bytes: Uint8Array, used: Command): void {
  const fresh = new Command();
  const end = decodeOrdinary(bytes, 0, bytes.length, used);
  const isOrdinary = end !== NOT_ORDINARY;
  if (isOrdinary) assert.equal(end, skipAt(bytes, 0, bytes.length, 3));
  const wanted = decodeOperation(bytes, 0, isOrdinary ? end : bytes.length, fresh);
  assert.equal(isOrdinary ? Fault.None : decodeOperation(bytes, 0, bytes.length, used), wanted);
  if (wanted !== Fault.None) return;
  const flagsOf = ({ hasOptions, hasTerms }: Command) => [hasOptions, hasTerms];
  assert.deepEqual([readBack(used), flagsOf(used)], [readBack(fresh), flagsOf(fresh)]);
}

t.test('each field of an acquire is a term, except accepts_hold_max', async (t) => {
  const values = { uint: 1, bool: true, text: 'a', bytes: Uint8Array.of(1), names: ['b'] };
  const command = new Command();
  for (const { key, type } of Commands.Acquire.fields.slice(3)) {
    const fields = { name: 'a', acceptsHoldMax: true, [key]: Reflect.get(values, type) };
    const bytes = packOurs(operationOf(Commands.Acquire, fields, { request: 'id' }));
    t.equal(decodeOperation(bytes, 0, bytes.length, command), Fault.None, key);
    t.strictSame([command.hasOptions, command.hasTerms], [true, key !== 'acceptsHoldMax'], key);
  }
});

t.test('what clients write most is taken by the fast path', async (t) => {
  const command = new Command();
  holds(
    t,
    fc.property(plainOperations, (bytes) => {
      compare(bytes, command);
      assert.ok(command.isOrdinary);
    }),
    { numRuns: 500 },
  );
});

t.test('a decoded command leaves no field behind for the next', async (t) => {
  const command = new Command();
  holds(
    t,
    fc.property(plainOperations, validOperations, (bytes, other) => {
      compare(bytes, command);
      compare(packOurs(other), command);
      compare(bytes, command);
      assert.deepEqual([command.notAfter, command.metadataOffset, command.token], [-1, -1, -1]);
    }),
    { numRuns: 300 },
  );
});

t.test('both paths judge flipped bits and truncations alike', async (t) => {
  const command = new Command();
  holds(
    t,
    fc.property(plainOperations, (bytes) => {
      for (const flipped of bitFlips(bytes)) compare(flipped, command);
      for (let end = 0; end < bytes.length; end += 1) compare(bytes.slice(0, end), command);
    }),
    { numRuns: 40 },
  );
});

t.test('unusual forms are left to the general path', async (t) => {
  const session = new Uint8Array(16).fill(9);
  const cases = [
    [CommandKind.Acquire, 7, session, 6, null, 'name', 1_000, 0, null, null, null, null, 'owner'],
    [CommandKind.Acquire, 7, session, 6, null, 'name', 1_000, 0, 0],
    [CommandKind.Acquire, 'free', session, null, null, 'name', 1_000, 0],
    [CommandKind.Release, 7, session, 6, null, session],
    [CommandKind.Acquire, 7, session, 6, null, 'n'.repeat(513)],
    [CommandKind.Acquire, 7, session, 6, null, ''],
    [CommandKind.Acquire, 7, session, 6, null],
    [CommandKind.Release, null, null, null, null, null],
  ];
  const command = new Command();
  for (const operation of cases) {
    const bytes = packOurs(operation);
    compare(bytes, command);
    t.notOk(command.isOrdinary, JSON.stringify(operation));
  }
});

t.test('a name of single bytes takes the fast path exactly when each is printable', async (t) => {
  const command = new Command();
  const wrong: string[] = [];
  for (let length = 1; length <= 9; length += 1) {
    const session = new Uint8Array(16);
    const name = '~ '.repeat(5).slice(0, length);
    const sound = packOurs([CommandKind.Acquire, 7, session, 6, null, name, 1, 0]);
    for (let at = sound.length - 2 - length; at < sound.length - 2; at += 1) {
      for (let byte = 0; byte < 256; byte += 1) {
        const bytes = sound.with(at, byte);
        const isPrintable = byte >= 0x20 && byte < 0x7f;
        const isOrdinary = decodeOrdinary(bytes, 0, bytes.length, command) !== NOT_ORDINARY;
        if (isOrdinary !== isPrintable) wrong.push(`${byte} at ${at} of ${length}`);
      }
    }
  }
  t.same(wrong, []);
});
