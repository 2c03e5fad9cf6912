/**
 * The fast paths of the lock machine leave what the general path leaves: two machines get
 * the same bytes, one of them through the general field decoder.
 */
import assert from 'node:assert/strict';
import t from 'tap';
import { Prng } from '../../../../src/collections/prng.js';
import { Command } from '../../../../src/core/locks/command.js';
import { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import { Outcome } from '../../../../src/core/locks/outcome.js';
import { CommandKind, FEATURE_LEVEL_MAX } from '../../../../src/schema/commands.js';
import { OutcomeCode } from '../../../../src/schema/errors.js';
import { defaultSettings } from '../../../../src/schema/settings.js';
import { decodeOperation } from '../../../../src/wire/client/operation.js';
import type { PackValue } from '../../../../src/wire/msgpack/writer.js';
import { sized } from '../../../repo/size.js';
import { packOurs } from '../../wire/oracle.js';

const SETTINGS = { ...defaultSettings(), sessionWindow: 12 };
const TTL_MS = 2_000;
const SEEDS = sized(15, 60);

class Twins {
  fast = 0;
  private readonly ways = [true, false].map((mayBeFast) => {
    const machine = new LockMachine(SETTINGS, new Uint32Array(4));
    machine.raiseLevel(FEATURE_LEVEL_MAX);
    return { mayBeFast, machine, command: new Command() };
  });

  /** One entry, `ms` after the last, with one operation. Throws where the two differ. */
  apply(ms: number, operation: PackValue[]): Outcome {
    const bytes = packOurs(operation);
    const [short, long] = this.ways.map(({ mayBeFast, machine, command }) => {
      const outcome = new Outcome();
      const index = machine.appliedIndex + 1;
      machine.beginEntry(index, machine.now + ms, index, 0, 0, 0);
      assert.equal(decodeOperation(bytes, 0, bytes.length, command, mayBeFast), 0);
      if (command.isFast) this.fast += 1;
      command.principal = 1;
      machine.apply(command, outcome);
      machine.endEntry();
      return { outcome, digest: machine.digest(), counts: machine.counts };
    });
    assert.deepEqual(short, long);
    return short!.outcome;
  }
}

function idOf({ id0, id1, id2, id3 }: Outcome): Uint8Array {
  const id = Buffer.alloc(16);
  for (const [at, word] of [id0, id1, id2, id3].entries()) id.writeInt32BE(word, 4 * at);
  return id;
}

/** Mostly one request after the other; now and then every other thing that a caller may do. */
class Caller {
  private readonly session: Uint8Array;
  private sequence = 0;
  private lease: Uint8Array = new Uint8Array(16);
  /** Requests for which it acknowledges nothing. */
  private silence = 0;

  constructor(
    private readonly twins: Twins,
    private readonly prng: Prng,
    name: string,
  ) {
    const open = [CommandKind.SessionOpen, name, null, null, null, 4 * TTL_MS];
    this.session = idOf(twins.apply(0, open));
  }

  step(): void {
    const { prng } = this;
    const isOdd = (): boolean => prng.below(12) === 0;
    this.sequence += isOdd() ? prng.below(3) : 1;
    const sequence = Math.max(1, this.sequence - (isOdd() ? prng.below(3) : 0));
    this.silence = prng.below(40) === 0 ? 11 : Math.max(0, this.silence - 1);
    let acknowledged: PackValue = Math.max(0, sequence - (isOdd() ? prng.below(4) : 1));
    if (isOdd()) acknowledged = [Math.max(0, sequence - 3), sequence + prng.below(2)];
    if (this.silence > 0) acknowledged = null;
    const [kind, ...fields] = this.draw(sequence);
    const isFree = kind !== CommandKind.Cancel && isOdd();
    const head = isFree
      ? [`id-${prng.below(40)}`, prng.below(2) === 0 ? null : this.session, null]
      : [sequence, this.session, acknowledged];
    const operation = [kind!, ...head, null, ...fields];
    const outcome = this.twins.apply(prng.below(60), operation);
    if (kind === CommandKind.Acquire && outcome.code === OutcomeCode.Ok) this.lease = idOf(outcome);
  }

  private draw(sequence: number): PackValue[] {
    const { prng } = this;
    const choice = prng.below(20);
    if (choice === 0) return [CommandKind.Cancel, sequence + 1];
    if (choice < 9) return [CommandKind.Release, this.lease];
    const ttlMs = [TTL_MS, TTL_MS, null, 1][prng.below(4)]!;
    const waitMs = [0, 0, 0, null, 200][prng.below(5)]!;
    return [CommandKind.Acquire, 'lock-number'.slice(0, 1 + prng.below(7)), ttlMs, waitMs];
  }
}

t.test('outcomes and digests are the same after every operation', async (t) => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const [twins, prng] = [new Twins(), new Prng(seed)];
    const callers = ['a', 'b', 'c'].map((name) => new Caller(twins, prng, name));
    // Long enough for the sessions to run out.
    for (let step = 0; step < 300; step += 1) callers[prng.below(callers.length)]!.step();
    t.ok(twins.fast > 200, `${twins.fast} of 300 took the fast path`);
  }
});
