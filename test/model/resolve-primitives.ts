/**
 * Turns drafts into commands of feature levels 6 and 7, using the model's state. Most are valid and
 * suit the lock that they name; a few combine fields that do not go together.
 */

import { CommandKind } from '../../src/schema/commands.js';
import {
  FEATURE_LEVEL_PRIMITIVES,
  FEATURE_LEVEL_UNFINISHED,
  Mode,
} from '../../src/schema/primitives.js';
import { type Draft, NAMES, OTHER_PRINCIPAL, type Theme } from './drafts.js';
import type { ModelCommand } from './model-types.js';
import { ISOLATION_LEVEL } from './naive-identity.js';
import type { NaiveMachine } from './naive-machine.js';
import { leaseDeadline } from './naive-records.js';
import { type AdminPicks, forceReleaseOf } from './resolve-admin.js';

type Fields = Partial<ModelCommand>;

interface Picks extends AdminPicks {
  /** A request id, with its session if it is a sequence. */
  readonly head: Pick<ModelCommand, 'request' | 'session'>;
}

/** Choices that follow from a seed. */
class Dice {
  constructor(private state: number) {}

  below(bound: number): number {
    this.state = (this.state + 0x9e3779b9) | 0;
    const mixed = Math.imul(this.state ^ (this.state >>> 16), 0x21f0aaad);
    return (Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97) >>> 8) % bound;
  }

  chance(percent: number): boolean {
    return this.below(100) < percent;
  }

  pick<T>(items: readonly T[]): T | undefined {
    return items[this.below(Math.max(1, items.length))];
  }

  /** One of `items` in so many of a hundred cases. */
  maybe<T>(percent: number, items: readonly T[]): T | undefined {
    return this.chance(percent) ? this.pick(items) : undefined;
  }
}

/** Per cent of the acquires of a theme, and how many names they use. */
const SHARES = {
  mixed: { shared: 40, semaphore: 20, set: 25, owner: 40, timed: 25, names: 3 },
  readers: { shared: 75, semaphore: 2, set: 15, owner: 30, timed: 15, names: 2 },
  semaphores: { shared: 40, semaphore: 85, set: 20, owner: 60, timed: 20, names: 2 },
  sets: { shared: 45, semaphore: 2, set: 60, owner: 40, timed: 15, names: 5 },
  cycles: { shared: 30, semaphore: 12, set: 15, owner: 88, timed: 4, names: 6 },
} as const satisfies Record<Theme, unknown>;

const OWNERS = ['p', 'q', 'r', 's', 'ö€', 'o'.repeat(128)];
const PREFIXES = ['', 'a', 'a/', 'a/b', 'ä', 'b'];

/** Each is wrong in most acquires, or at the edge of what is right. */
const ODD_FIELDS: readonly Fields[] = [
  { mode: 3 },
  { mode: Mode.Semaphore },
  { permits: 0 },
  { permits: 4 },
  { capacity: 0 },
  { capacity: 1_000_001 },
  { mode: Mode.Semaphore, capacity: 1_000_000, permits: 1_000_000 },
  { mode: Mode.Semaphore, capacity: 2, moreNames: ['a/'] },
  { moreNames: ['a'] },
  { moreNames: ['a//b', 'a//b'] },
  { askYield: true, waitMs: 0 },
  { lockDelayMs: 3_001 },
  { lockDelayMs: 0, holdMsMin: 0 },
  { holdMsMax: 0 },
  { holdMsMax: 2 ** 32 },
  { holdMsMax: 2 ** 32 - 1 },
  { holdMsMax: 1 },
  { holdMsMin: 3_001 },
  { holdMsMin: 301, holdMsMax: 300 },
  { holdMsMax: 500, acceptsHoldMax: false },
];

const UNKNOWN_BEFORE: Fields = {
  acceptsHoldMax: undefined,
  holdMsMin: undefined,
  askYield: undefined,
  moreNames: undefined,
};

function modeOf(machine: NaiveMachine, dice: Dice, theme: Theme, name: string): Fields {
  const shares = SHARES[theme];
  const [user] = [...machine.takersOf(name), ...machine.waitersOf(name)];
  const known = user?.options.capacity;
  const isSemaphore = user === undefined ? shares.semaphore : known ? 85 : 6;
  if (dice.chance(isSemaphore)) {
    const capacity =
      known && dice.chance(machine.featureLevel < 13 ? 95 : 65) ? known : 1 + dice.below(4);
    const permits = dice.chance(40) ? undefined : 1 + dice.below(capacity);
    return { mode: Mode.Semaphore, capacity, permits };
  }
  const others = NAMES.slice(0, shares.names + 1).filter((other) => other !== name);
  const count = dice.chance(shares.set) ? 1 + dice.below(Math.min(3, others.length)) : 0;
  const more = Array.from({ length: count }, () => others.splice(dice.below(others.length), 1));
  return {
    mode: dice.chance(shares.shared) ? Mode.Shared : dice.maybe(20, [Mode.Exclusive]),
    moreNames: count > 0 ? more.flat() : undefined,
  };
}

function acquireOf(machine: NaiveMachine, dice: Dice, theme: Theme, picks: Picks): Fields {
  const { names, owner, timed } = SHARES[theme];
  const name = NAMES[dice.below(names)] ?? '';
  const waitMs = dice.maybe(80, theme === 'cycles' ? [2_000] : [100, 300, 1_000, 2_000]);
  const isCompared = waitMs === undefined && dice.chance(20);
  return {
    kind: CommandKind.Acquire,
    session: picks.head.session ?? dice.maybe(30, [picks.session]),
    name,
    ttlMs: dice.maybe(80, theme === 'cycles' ? [1_000, 3_000] : [100, 200, 300, 1_000, 3_000]),
    waitMs,
    expectedRevision: isCompared ? machine.lastRevisionOf(name) : undefined,
    metadata: dice.maybe(20, ['m', 'µ']),
    owner: dice.maybe(owner, OWNERS),
    lockDelayMs: dice.maybe(timed, [50, 100, 300]),
    holdMsMax: dice.maybe(timed, [300, 400, 1_000]),
    holdMsMin: dice.maybe(timed, [100, 200, 300]),
    acceptsHoldMax: dice.chance(95),
    askYield: waitMs !== undefined && dice.chance(timed),
    ...modeOf(machine, dice, theme, name),
    ...dice.maybe(8, ODD_FIELDS),
  };
}

/** Mostly a lease that is held in `mode`, by its own principal. */
function leaseOf(machine: NaiveMachine, dice: Dice, picks: Picks, mode?: number): Fields {
  const suited = machine.leases.filter(({ options }) => options.mode === mode);
  const lease = dice.maybe(70, suited) ?? dice.maybe(85, machine.leases);
  if (lease === undefined) return { lease: picks.lease };
  return { lease: lease.id, principal: lease.principal };
}

function conversionOf(machine: NaiveMachine, dice: Dice, picks: Picks, isUpgrade: boolean): Fields {
  const kind = isUpgrade ? CommandKind.Upgrade : CommandKind.Downgrade;
  const named = leaseOf(machine, dice, picks, isUpgrade ? Mode.Shared : Mode.Exclusive);
  if (machine.featureLevel < FEATURE_LEVEL_UNFINISHED) return { kind, ...named };
  const own = machine.leases.find(({ id }) => id === named.lease)?.token ?? 1;
  return { kind, ...named, token: dice.maybe(60, [own, own, own - 1]) };
}

/** A release, or the close of a session that has a lease with a lock delay. */
function endOf(machine: NaiveMachine, dice: Dice, picks: Picks): Fields {
  const release = { kind: CommandKind.Release, ...leaseOf(machine, dice, picks) };
  if (machine.featureLevel < FEATURE_LEVEL_UNFINISHED || dice.chance(45)) return release;
  if (dice.chance(30)) return { ...release, unused: true, unfinished: dice.maybe(30, [true]) };
  const lease = dice.pick(machine.leases.filter(({ options }) => options.lockDelayMs));
  if (lease === undefined) return { ...release, unfinished: true };
  const { id, principal, session } = lease;
  if (!session || dice.chance(40)) return { ...release, lease: id, principal, unfinished: true };
  const head = { principal, session: session.number, request: { kind: 'none' } as const };
  return { kind: CommandKind.SessionClose, ...head, unfinished: true };
}

function takeOverOf(machine: NaiveMachine, dice: Dice, picks: Picks): Fields {
  const overdue = machine.leases.filter((lease) => leaseDeadline(lease) <= machine.now);
  const user = dice.pick(overdue) ?? dice.maybe(80, [...machine.leases, ...machine.waits]);
  const session = user?.session?.number ?? picks.session;
  const secret = dice.chance(88) ? session : session - 1;
  return { kind: CommandKind.SessionTakeOver, session, secret };
}

function policyOf(machine: NaiveMachine, dice: Dice): Fields {
  const { prefix, revision: _, ...same } = dice.maybe(45, machine.policies) ?? { revision: 0 };
  if (prefix !== undefined) return { policy: { subject: prefix, ...dice.maybe(20, [same]) } };
  const policy = {
    subject: dice.pick(PREFIXES) ?? '',
    ttlMsDefault: dice.maybe(30, [100, 200, 1_000, 4_000]),
    ttlMsMin: dice.maybe(25, [100, 200, 400, 3_500]),
    ttlMsMax: dice.maybe(25, [200, 1_000, 5_000]),
    holdMsMax: dice.maybe(25, [200, 500, 2_000]),
    waitMsMax: dice.maybe(25, [0, 100, 500]),
    waitersMax: dice.maybe(20, [0, 1, 2, 50]),
    fencing: dice.maybe(40, ['required', 'best-effort', 'best-effort', 'none']),
  };
  if (machine.featureLevel < ISOLATION_LEVEL) return { policy };
  const [lockDelayMsMax, holdMsMinMax] = [dice.maybe(10, [0, 200]), dice.maybe(10, [0, 200])];
  return { policy: { ...policy, lockDelayMsMax, holdMsMinMax } };
}

/** The command that a draft with `primitive` stands for now. */
export function primitiveCommandOf(
  machine: NaiveMachine,
  draft: Draft,
  picks: Picks,
): ModelCommand {
  const { seed, theme } = draft.primitive ?? { seed: 0, theme: 'mixed' };
  const dice = new Dice(seed);
  const principal = theme === 'cycles' && dice.chance(15) ? OTHER_PRINCIPAL : draft.principal;
  const base = { kind: CommandKind.Acquire, principal, ...picks.head };
  const free = { kind: base.kind, principal, request: { kind: 'free', id: picks.id } as const };
  // A node logs no command above the feature level, and only the fields that all versions know.
  if (machine.featureLevel < FEATURE_LEVEL_PRIMITIVES) {
    return { ...base, ...acquireOf(machine, dice, theme, picks), ...UNKNOWN_BEFORE };
  }
  const roll = dice.below(100);
  if (roll < 62) return { ...base, ...acquireOf(machine, dice, theme, picks) };
  if (roll < 76) return { ...base, ...conversionOf(machine, dice, picks, roll < 70) };
  if (roll < 86) return { ...base, ...endOf(machine, dice, picks) };
  if (roll < 90) {
    const named = leaseOf(machine, dice, picks);
    const own = machine.leases.find(({ id }) => id === named.lease)?.ttlMs;
    const ttlMs = dice.pick([own, own, 100, 200, 1_000, 4_000]);
    return { ...base, kind: CommandKind.Renew, ttlMs, ...named };
  }
  if (roll < 94) return { ...free, ...takeOverOf(machine, dice, picks) };
  if (roll < 96) {
    const name = dice.pick(machine.delays)?.names.at(-1);
    const forced = forceReleaseOf(machine, { ...draft, leaseBack: 7 }, picks);
    return name === undefined ? forced : { ...forced, name };
  }
  const said = { owner: 'ops', metadata: 'why' };
  return { ...free, kind: CommandKind.PolicySet, ...said, ...policyOf(machine, dice) };
}

/** The same id with another field of feature level 6; undefined if the command has none. */
export function alterPrimitive(command: ModelCommand, draft: Draft): ModelCommand | undefined {
  const { policy, secret, lease, kind } = command;
  if (policy !== undefined) return { ...command, policy: { ...policy, waitersMax: 7 } };
  if (secret !== undefined) return { ...command, session: secret === 1 ? 900_001 : 1 };
  if (kind === CommandKind.Upgrade) return { ...command, kind: CommandKind.Downgrade, lease };
  if (command.unfinished) return { ...command, unfinished: undefined };
  if (command.acceptsHoldMax === undefined) return undefined;
  const changes: Fields[] = [
    { acceptsHoldMax: !command.acceptsHoldMax },
    { askYield: !command.askYield },
    { holdMsMin: (command.holdMsMin ?? -1) + 1 },
    { moreNames: command.moreNames?.toReversed() ?? ['a/b'] },
    { moreNames: undefined },
  ];
  return { ...command, ...changes[draft.freeId % changes.length] };
}
