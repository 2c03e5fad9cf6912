/** The flags of `holdfast lock`, and the acquire that they ask for. */
import type { AcquireOptions } from '../../client/options.js';
import { CAPACITY_MAX } from '../../limits.js';
import type { CommandInput, OptionSpec } from '../../ops/terminal/command.js';
import { parseDuration, parseWait } from '../../ops/terminal/duration.js';
import { describeRange } from '../../ops/terminal/error-hints.js';
import { anyText, repeated } from '../../ops/terminal/flag-rows.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { ENDING_SIGNALS } from '../watchdog/signals.js';

const WAIT_DEFAULT = '10s';
export const OWNER_VARIABLE = 'HOLDFAST_OWNER';
/** The locks that the enclosing commands hold under that owner, one a line. */
export const OWNED_VARIABLE = 'HOLDFAST_OWNER_LOCKS';

export interface LockArguments {
  /** Distinct; the first is NAME. */
  readonly names: readonly [string, ...string[]];
  readonly command: string;
  readonly args: readonly string[];
  readonly options: AcquireOptions;
  /** Defined if the owner is inherited: the locks that the enclosing commands hold. */
  readonly enclosing: readonly string[] | undefined;
  readonly yieldSignal: NodeJS.Signals | undefined;
  /** The value of --wait as typed, for error messages. */
  readonly waitText: string;
  readonly skipsIfBusy: boolean;
}

function text(name: string, value: string, summary: string, defaultText?: string): OptionSpec {
  return { name, kind: 'text', value, summary, ...(defaultText !== undefined && { defaultText }) };
}

function flag(name: string, summary: string): OptionSpec {
  return { name, kind: 'flag', value: '', summary };
}

export const LOCK_OPTIONS: readonly OptionSpec[] = [
  text('wait', 'TIME', 'how long to wait: at most 1h, or forever; 0 tries once', WAIT_DEFAULT),
  flag('skip-if-busy', 'exit silently with 0 if somebody else has the lock; implies --wait 0s'),
  text('ttl', 'TIME', 'how long the lease lasts without a renewal', 'the cluster’s, 30s'),
  repeated('and', anyText('NAME'), 'one more lock; all are granted at once'),
  flag('shared', 'hold the lock together with other readers'),
  text('permits', 'N/CAPACITY', 'take N permits of a semaphore, as in 3/10'),
  text('hold-at-least', 'TIME', 'keep the lock this long, even if the command ends earlier'),
  text('hold-at-most', 'TIME', 'end the command before it has held the lock this long'),
  text('lock-delay', 'TIME', 'keep the lock unavailable this long if the job is cut short'),
  text('owner', 'TEXT', `who acquires, for deadlock detection (or ${OWNER_VARIABLE})`),
  flag('ask-yield', 'while waiting, ask the holders to give way'),
  text('on-yield', 'SIGNAL', 'send this signal to the command when a waiter asks for the lock'),
  flag('ignore-hup', 'ignore SIGHUP, in the command too; needed under nohup'),
];

/** The flag of each field of an acquire. */
export const FLAG_BY_FIELD: Readonly<Record<string, string>> = {
  ttl_ms: 'ttl',
  wait_ms: 'wait',
  hold_ms_min: 'hold-at-least',
  hold_ms_max: 'hold-at-most',
  lock_delay_ms: 'lock-delay',
};

function readTimes(input: CommandInput, waitText: string): AcquireOptions {
  const read = (name: string, option: keyof AcquireOptions): AcquireOptions => {
    const given = input.text(name);
    return given === undefined ? {} : { [option]: parseDuration(`--${name}`, given) };
  };
  const times = {
    waitMs: parseWait('--wait', waitText),
    ...read('ttl', 'ttlMs'),
    ...read('hold-at-least', 'holdMsMin'),
    ...read('hold-at-most', 'holdMsMax'),
    ...read('lock-delay', 'lockDelayMs'),
  };
  if (times.ttlMs === 0) {
    const range = describeRange(['leaseTtlMsLeast', 'leaseTtlMsGreatest']);
    throw new OptionError('--ttl', `${input.text('ttl')} ${range}`);
  }
  if (times.holdMsMax === 0 || (times.holdMsMax ?? 0) >= 2 ** 32) {
    throw new OptionError('--hold-at-most', `give 1ms to 49d, not '${input.text('hold-at-most')}'`);
  }
  if ((times.holdMsMin ?? 0) > (times.holdMsMax ?? Number.POSITIVE_INFINITY)) {
    throw new OptionError('--hold-at-least', 'is longer than --hold-at-most');
  }
  if (input.flag('ask-yield') && times.waitMs === 0) {
    throw new OptionError('--ask-yield', 'needs a --wait above 0, because only a waiter can ask');
  }
  return times;
}

function readMode(input: CommandInput, nameCount: number): AcquireOptions {
  const given = input.text('permits');
  if (given === undefined) return input.flag('shared') ? { mode: 'shared' } : {};
  if (input.flag('shared')) throw new OptionError('--permits', 'conflicts with --shared');
  if (nameCount > 1) throw new OptionError('--permits', 'conflicts with --and');
  const [, permits = 0, capacity = 0] = (/^(\d+)\/(\d+)$/.exec(given) ?? []).map(Number);
  if (permits >= 1 && permits <= capacity && capacity <= CAPACITY_MAX) {
    return { mode: 'semaphore', permits, capacity };
  }
  const wanted = `N/CAPACITY such as 3/10, with 1 ≤ N ≤ CAPACITY ≤ ${CAPACITY_MAX}`;
  throw new OptionError('--permits', `give ${wanted}, not '${given}'`);
}

/** Only signals that the watchdog survives, because it is in the job's process group. */
function readSignal(given: string | undefined): NodeJS.Signals | undefined {
  if (given === undefined) return undefined;
  const known: readonly NodeJS.Signals[] = [...ENDING_SIGNALS, 'SIGWINCH'];
  const signal = known.find((each) => each === `SIG${given.toUpperCase().replace(/^SIG/, '')}`);
  if (signal !== undefined) return signal;
  const names = known.map((each) => each.slice('SIG'.length)).join(', ');
  throw new OptionError('--on-yield', `give one of ${names}, not '${given}'`);
}

export function readLockArguments(input: CommandInput): LockArguments {
  const [name = '', command, ...args] = input.args;
  if (command === undefined) {
    throw new OptionError('COMMAND', 'is required: holdfast lock NAME -- COMMAND…');
  }
  const names = [...new Set([name, ...input.list('and')])] as [string, ...string[]];
  const skipsIfBusy = input.flag('skip-if-busy');
  const waitText = input.text('wait') ?? (skipsIfBusy ? '0s' : WAIT_DEFAULT);
  const inherited = process.env[OWNER_VARIABLE] ?? '';
  const owner = input.text('owner') ?? inherited;
  const isInherited = owner !== '' && owner === inherited;
  return {
    names,
    command,
    args,
    options: {
      ...readTimes(input, waitText),
      ...readMode(input, names.length),
      ...(owner !== '' && { owner }),
      askYield: input.flag('ask-yield'),
    },
    enclosing: isInherited ? (process.env[OWNED_VARIABLE]?.split('\n') ?? []) : undefined,
    yieldSignal: readSignal(input.text('on-yield')),
    waitText,
    skipsIfBusy,
  };
}
