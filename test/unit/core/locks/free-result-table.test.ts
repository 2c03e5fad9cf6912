/** Packed results come back as they were stored, under no other id, and are small. */
import { randomBytes, randomUUID } from 'node:crypto';
import t from 'tap';
import { MIB } from '../../../../src/collections/units.js';
import { MachineState } from '../../../../src/core/locks/machine-state.js';
import { stateBytes } from '../../../../src/core/locks/tables/state-size.js';
import { Field, ResultState } from '../../../../src/core/locks/tables/stored-result.js';
import { CommandKind, FEATURE_LEVEL_MAX } from '../../../../src/schema/commands.js';
import { defaultSettings } from '../../../../src/schema/settings.js';
import { fc } from '../../../repo/fast-check.js';

const GREATEST = Number.MAX_SAFE_INTEGER;
const HEX = '0123456789abcdef0123456789abcdef';
const UUID = '01234567-89ab-cdef-0123-456789abcdef';

function newState(featureLevel = FEATURE_LEVEL_MAX): MachineState {
  const state = new MachineState(defaultSettings(), new Uint32Array(4), new Uint32Array(2));
  state.featureLevel = featureLevel;
  return state;
}

const number = fc.oneof(
  fc.constantFrom(-1, 0, 1, 126, 127, 128, 2 ** 49 - 1, GREATEST - 1, GREATEST),
  fc.integer({ min: -1, max: GREATEST }),
);
const id = fc.oneof(
  fc.uint8Array({ maxLength: 64, size: 'max' }).map((bytes) => Buffer.from(bytes)),
  fc.uuid().map((text) => Buffer.from(text)),
  fc.uuid().map((text) => Buffer.from(text.replaceAll('-', ''))),
);
const NUMBERS = Object.values(Field).filter((field) => field < Field.State && field !== Field.Blob);

t.test('any record comes back whole', async (t) => {
  const record = fc.record({
    id,
    principal: fc.integer({ min: 0, max: 2 ** 32 - 1 }),
    values: fc.array(number, { minLength: 16, maxLength: 16 }),
    words: fc.array(fc.oneof(fc.constant(0), fc.integer()), { minLength: 10, maxLength: 10 }),
    retention: number,
  });
  const comesBack = fc.property(record, ({ id, principal, values, words, retention }) => {
    const { freeResults } = newState();
    const draft = freeResults.draft.begin(principal, id, 0, id.length);
    for (const field of NUMBERS) draft.numbers[field] = values[field]!;
    draft.numbers[Field.Ordinal] = values.at(-1)!;
    draft.numbers[Field.Retention] = retention;
    draft.numbers[Field.State] = retention < 0 ? ResultState.Pending : ResultState.Final;
    draft.words.set(words);
    freeResults.create(draft);
    const got = freeResults.load(freeResults.find(principal, id, 0, id.length));
    const gotId = got.id.subarray(0, got.idBytes);
    return id.equals(gotId) && `${got.numbers} ${got.words}` === `${draft.numbers} ${draft.words}`;
  });
  t.doesNotThrow(() => fc.assert(comesBack, { numRuns: 500 }));
});

t.test('ids that spell the same bytes are different requests', async (t) => {
  const { freeResults } = newState();
  const texts = [HEX, HEX.toUpperCase(), UUID, UUID.toUpperCase(), UUID.replaceAll('-', '_')];
  texts.push(HEX.slice(1), `${HEX}0`, `${HEX.slice(1)}g`, `${UUID.slice(0, -1)}-`);
  const ids = [...texts.map((text) => Buffer.from(text)), Buffer.from(HEX, 'hex')];
  for (const principal of [1, 127, 128]) {
    for (const each of ids) {
      t.equal(freeResults.find(principal, each, 0, each.length), -1, `${principal} ${each}`);
      const slot = freeResults.create(freeResults.draft.begin(principal, each, 0, each.length));
      t.equal(freeResults.find(principal, each, 0, each.length), slot);
    }
  }
});

/** The bytes that a grant adds to the state of a cluster that has served for a year. */
function grantBytes(state: MachineState, text: string): number {
  const draft = state.freeResults.draft.begin(1_000, Buffer.from(text), 0, text.length);
  const { numbers } = draft;
  numbers[Field.State] = ResultState.Final;
  numbers[Field.Kind] = CommandKind.Acquire;
  numbers[Field.Ordinal] = 50_000 * 365 * 86_400;
  numbers[Field.EntryTime] = 365 * 86_400_000;
  numbers[Field.Retention] = numbers[Field.EntryTime]! + state.settings.resultRetentionMs;
  numbers[Field.TtlMs] = 30_000;
  numbers[Field.Deadline] = numbers[Field.EntryTime]! + 30_000;
  numbers[Field.Token] = numbers[Field.Revision] = GREATEST;
  draft.words.fill(-1, 0, 4);
  state.freeResults.create(draft);
  return stateBytes(state);
}

t.test('the default number of grants fits into the memory of the deployment files', async (t) => {
  for (const text of [randomUUID(), randomBytes(16).toString('hex')]) {
    const bytes = grantBytes(newState(), text);
    t.ok(bytes * defaultSettings().freeResultsMax < (7 / 8) * 416 * MIB, `${bytes} bytes`);
  }
});

t.test('a result counts as unpacked while an older member may have it', async (t) => {
  t.equal(grantBytes(newState(12), HEX), 264);
});
