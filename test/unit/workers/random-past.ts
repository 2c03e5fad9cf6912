/** A random log with every kind of hold and wait, outages, and the true time of each event. */
import { Prng } from '../../../src/collections/prng.js';
import { LockMachine } from '../../../src/core/locks/lock-machine.js';
import type { Entry } from '../../../src/core/raft/message.js';
import { Replayer } from '../../../src/replica/snapshot/replay.js';
import { Commands } from '../../../src/schema/commands.js';
import { Mode } from '../../../src/schema/primitives.js';
import { defaultSettings } from '../../../src/schema/settings.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { wallTimeOf } from '../../../src/wire/disk/entry.js';
import { decodeText } from '../../../src/wire/msgpack/utf8.js';
import type { SeenEvent } from '../../sim/ledger.js';
import { LoneLeader } from '../replica/access/lone-leader.js';

export const NAMES = ['a/1', 'a/2', 'a/10', 'b/1'];
const STEPS = 250;

export interface Past {
  readonly log: readonly Entry[];
  /** Their `stampMs` is the time of day. */
  readonly events: readonly SeenEvent[];
}

function eventsOf(log: readonly Entry[]): SeenEvent[] {
  const machine = LockMachine.forWorker(defaultSettings(), new Uint32Array(4));
  const replayer = new Replayer(machine);
  return log.flatMap(({ index, data }) => {
    replayer.apply(index, data);
    return Array.from({ length: machine.events.count }, (_, at) => {
      const { options, ...event } = machine.events.at(at);
      const lock = decodeText(machine.eventName(machine.events.at(at)));
      return { ...event, ...(options && { options }), lock, stampMs: wallTimeOf(data) };
    });
  });
}

export function randomPast(seed: number): Past {
  const random = new Prng(seed);
  const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)]!;
  const node = new LoneLeader();
  const { root } = node;
  const send = (command: typeof Commands.Release | object, fields: object, more = {}): void => {
    root.send([operationOf(command as never, fields as never, { request: node.id(), ...more })]);
  };
  const grants = () =>
    [...root.replies.values()].filter(
      ({ code, fields }) =>
        code === 0 && fields[0] instanceof Uint8Array && typeof fields[1] === 'number',
    );
  const acquire = (): void => {
    const name = pick(NAMES);
    const options = pick([
      ...[{}, {}, { lockDelayMs: 300 }, { holdMsMin: 400 }],
      ...[
        { mode: Mode.Shared },
        { mode: Mode.Shared },
        { moreNames: NAMES.filter((each) => each !== name).slice(0, 2) },
      ],
    ]);
    const ttlMs = pick([1_000, 1_000, 1_000, 6_000]);
    send(Commands.Acquire, {
      name,
      ttlMs,
      waitMs: pick([0, 200, 3_000]),
      metadata: node.id(),
      ...options,
    });
  };
  for (let step = 0; step < STEPS; step += 1) {
    const lease = pick([...grants().slice(-4), undefined])?.fields[0];
    const command = pick([
      Commands.Release,
      Commands.Release,
      Commands.Upgrade,
      Commands.Downgrade,
    ]);
    if (lease === undefined || random.below(2) === 0) acquire();
    else send(command, { lease });
    // Otherwise the next operation shares the entry.
    if (random.below(3) > 0) node.pass(pick([10, 10, 150]));
    // Cluster time counts at most a second of this.
    if (random.below(60) === 0) node.nowUs += 90_000_000;
  }
  node.pass(10);
  return { log: node.log, events: eventsOf(node.log) };
}
