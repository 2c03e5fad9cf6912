/** Counts which primitives meet on one name: one that a command brings, and one that is there. */

import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { MODE_NAMES } from '../../src/schema/primitives.js';
import type { ModelCommand, ModelOutcome } from './model-types.js';
import type { NaiveMachine } from './naive-machine.js';
import { type Claim, leaseDeadline, waitDeadline } from './naive-records.js';

const OPTIONS = [
  ...MODE_NAMES,
  ...['exclusive set', 'shared set', 'owner', 'lock delay', 'maximum hold', 'minimum hold'],
  'yield',
];
/** A lease keeps these, so that later commands meet them. */
const CHANGES = new Map<number, string>([
  [CommandKind.Upgrade, 'upgrade'],
  [CommandKind.Downgrade, 'downgrade'],
  [CommandKind.SessionTakeOver, 'take-over'],
]);
const PRIMITIVES = [...OPTIONS, ...CHANGES.values(), 'policy', 'force'];

/** Answers that the state of the lock decided. */
const REACHED: readonly number[] = [
  OutcomeCode.Ok,
  OutcomeCode.Queued,
  OutcomeCode.LockBusy,
  OutcomeCode.ModeMismatch,
  OutcomeCode.Deadlock,
];

function pairOf(first: string, second: string): string {
  return `met ${[first, second].sort().join(' and ')}`;
}

/** Every pair, also of a primitive with itself. A forced release leaves nothing to meet. */
export const REQUIRED_MEETINGS: readonly string[] = [
  ...new Set(PRIMITIVES.flatMap((first) => PRIMITIVES.map((second) => pairOf(first, second)))),
].filter((pair) => pair !== pairOf('force', 'force'));

function primitivesOf({ names, options }: Pick<Claim, 'names' | 'options'>): string[] {
  const mode = MODE_NAMES[options.mode ?? 0] ?? '';
  return [
    names.length > 1 ? `${mode} set` : mode,
    ...(options.owner ? ['owner'] : []),
    ...(options.lockDelayMs ? ['lock delay'] : []),
    ...(options.holdMsMax ? ['maximum hold'] : []),
    ...(options.holdMsMin ? ['minimum hold'] : []),
    ...(options.asksYield ? ['yield'] : []),
  ];
}

export class Meetings {
  /** The last change of each lease, by its token after the change. */
  private readonly changes = new Map<number, string>();

  /** Call it before the command is applied, and what it returns with the outcome. */
  before(machine: NaiveMachine, command: ModelCommand): (outcome: ModelOutcome) => void {
    const { names, brought } = broughtBy(machine, command);
    const standing = new Set(names.flatMap((name) => this.standingOn(machine, name)));
    return ({ code, replay, revision, subject }) => {
      if (replay || !REACHED.includes(code)) return;
      for (const first of brought) for (const there of standing) machine.note(pairOf(first, there));
      const change = CHANGES.get(command.kind);
      if (change === undefined || code !== OutcomeCode.Ok) return;
      for (const { id, token, session } of machine.leases) {
        const isConverted = id === command.lease && revision > 0;
        if (isConverted || subject === `session ${session?.number}`)
          this.changes.set(token, change);
      }
    };
  }

  private standingOn(machine: NaiveMachine, name: string): string[] {
    const holders = machine.holdersOf(name).filter((lease) => machine.now < leaseDeadline(lease));
    const delays = machine.delaysOf(name).filter(({ until }) => machine.now < until);
    const waits = machine.waitersOf(name).filter((wait) => machine.now < waitDeadline(wait));
    return [
      ...[...holders, ...delays, ...waits].flatMap(primitivesOf),
      ...holders.flatMap(({ token }) => this.changes.get(token) ?? []),
      ...(machine.policies.some(({ prefix }) => name.startsWith(prefix)) ? ['policy'] : []),
    ];
  }
}

/** The names that a command concerns, and the primitives that it uses on them. */
function broughtBy(
  machine: NaiveMachine,
  command: ModelCommand,
): { names: readonly string[]; brought: string[] } {
  const { kind, name = '', moreNames = [], policy } = command;
  if (kind === CommandKind.ForceRelease) return { names: [name], brought: ['force'] };
  if (policy !== undefined) {
    const names = machine.locks.map((lock) => lock.name);
    return { names: names.filter((one) => one.startsWith(policy.subject)), brought: ['policy'] };
  }
  if (kind === CommandKind.Acquire) {
    const { mode = 0, owner = '', lockDelayMs = 0, holdMsMax = 0, holdMsMin = 0 } = command;
    const options = {
      mode,
      owner,
      lockDelayMs,
      holdMsMax,
      holdMsMin,
      asksYield: !!command.askYield,
    };
    const names = [name, ...moreNames];
    return { names, brought: primitivesOf({ names, options }) };
  }
  const change = CHANGES.get(kind);
  if (change === undefined) return { names: [], brought: [] };
  const leases = machine.leases.filter(({ id, session }) => {
    const isTakeOver = kind === CommandKind.SessionTakeOver;
    return isTakeOver ? session?.number === command.session : id === command.lease;
  });
  return { names: leases.flatMap(({ names }) => names), brought: [change] };
}
