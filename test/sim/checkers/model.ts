/**
 * Replays the committed log in the naive machine of test/model, and compares every outcome,
 * completion and event. This finds bugs in the decoder or lock machine that no client observed.
 */
import { sipHash128 } from '../../../src/collections/sip-hash.js';
import type { Settings } from '../../../src/schema/settings.js';
import {
  type AccessFields,
  type ModelCommand,
  type ModelOutcome,
  type ModelRequest,
  outcomeOf,
} from '../../model/model-types.js';
import { cycleFault, withoutCycle } from '../../model/naive-deadlock.js';
import { NaiveMachine } from '../../model/naive-machine.js';
import type { LedgerEntry, SeenEvent, SeenOutcome } from '../ledger.js';
import {
  floorIn,
  hexOf,
  type LoggedOperation,
  levelIn,
  notAfterIn,
  operationsOf,
  stampIn,
  textOf,
} from './logged-operation.js';
import { Verdict } from './verdict.js';

const text = new TextDecoder();
/** Stands for a session or lease that was never issued. */
const UNKNOWN = 2 ** 40;
const KIND = { open: 32, close: 34, acquire: 36, renew: 37, release: 38, cancel: 39 } as const;
const KEEP_WAITS = 40;
const ACKNOWLEDGE = 51;
const CHANGE_MEMBERS = 61;
const ADMIN = { forceRelease: 42, disable: 43, enable: 44, expireSession: 45, report: 46 } as const;
const PRIMITIVE = { takeOver: 35, upgrade: 48, downgrade: 49, policySet: 50 } as const;
const POLICY_LIMITS = [
  'ttlMsDefault',
  'ttlMsMin',
  'ttlMsMax',
  'holdMsMax',
  'waitMsMax',
  'waitersMax',
];
const ENTROPY_OFFSET = 16;
const PURPOSE = { lease: 1, session: 2, secret: 3 } as const;
const NOTE = 75;
/** No leader logs an entry below this feature level. */
const LEVEL_FLOOR = 12;
const QUOTAS = [
  'rate',
  'leases',
  'waits',
  'sessions',
  'watches',
  'results',
  'connections',
] as const;
/** The fields of each access command, in their order behind the head. */
const ACCESS_FIELDS: Readonly<Record<number, readonly (keyof AccessFields)[]>> = {
  64: ['subject', 'roles', 'tenant'],
  65: ['subject'],
  66: ['subject', 'tokenHash', 'expiresAt'],
  67: ['subject'],
  68: ['subject', 'verbs', 'rulePrefix'],
  69: ['subject', 'verbs', 'rulePrefix'],
  70: ['subject'],
  71: ['roles', 'administrators'],
  72: [],
  73: ['scope', 'subject', ...QUOTAS.map((limit) => `${limit}Max` as const)],
  74: ['changes'],
  76: ['subject', 'issuer', 'audience', 'jwksUrl', 'jwks'],
  77: ['subject'],
  78: ['subject', 'issuerName', 'claim', 'value'],
  79: ['subject', 'issuerName', 'claim', 'value'],
  81: ['tokenIds', 'usedAt'],
  82: [],
  [NOTE]: ['caller', 'subject', 'code'],
};

function numberOf(value: unknown): number | undefined {
  return typeof value === 'number' ? value : undefined;
}

function flagOf(value: unknown): true | undefined {
  return value === true || undefined;
}

/** Which session or lease an id stands for, as the entries decide. */
class Names {
  private readonly numbers = new Map<string, number>();

  learn(id: string, number: number): void {
    if (id !== '') this.numbers.set(id, number);
  }

  numberOf(id: string): number {
    return this.numbers.get(id) ?? UNKNOWN;
  }
}

function requestOf(request: unknown, acknowledged: unknown): ModelRequest {
  if (typeof request !== 'number') {
    const id = textOf(request);
    return id === undefined ? { kind: 'none' } : { kind: 'free', id };
  }
  const list = Array.isArray(acknowledged) ? (acknowledged as number[]) : null;
  const mark = list === null ? numberOf(acknowledged) : list[0];
  return { kind: 'sequence', sequence: request, mark, singles: list?.slice(1) };
}

/** Entries contain no ids. Each id is a hash of its ordinal among those that its entry created. */
function idOf(data: Uint8Array, draw: number, purpose: number): string {
  const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
  const key = (word: number): number => view.getInt32(ENTROPY_OFFSET + 4 * word);
  const words = new Int32Array(4);
  sipHash128(key(0), key(1), key(2), key(3), draw, purpose, words);
  return [...words].map((word) => (word >>> 0).toString(16).padStart(8, '0')).join('');
}

/** Logged operations as commands of the model. */
export class Reader {
  readonly sessions = new Names();
  readonly leases = new Names();
  private readonly secrets = new Names();
  private entry: Uint8Array | null = null;
  private draws = 0;

  /** Learns the ids that `machine` has issued so far while it applies the entry `data`. */
  learn(machine: NaiveMachine, data: Uint8Array): void {
    if (data !== this.entry) [this.entry, this.draws] = [data, 0];
    for (const [what, number] of machine.issued.slice(this.draws)) {
      this.draws += 1;
      const names = what === 'lease' ? this.leases : this.sessions;
      names.learn(idOf(data, this.draws, PURPOSE[what]), number);
      if (what === 'session') this.secrets.learn(idOf(data, this.draws, PURPOSE.secret), number);
    }
  }

  commandOf({ principal, fields }: LoggedOperation): ModelCommand {
    const [kind, request, session, acknowledged, , first, second, third] = fields;
    const head = {
      kind: kind as number,
      principal,
      request: requestOf(request, acknowledged),
      notAfter: notAfterIn(fields),
      session: session == null ? undefined : this.sessions.numberOf(hexOf(session)),
    };
    if (head.kind in ACCESS_FIELDS) return { ...head, ...accessFields(fields) };
    switch (kind) {
      case KIND.acquire:
        return { ...head, ...acquireFields(fields) };
      case KIND.renew:
        return {
          ...head,
          lease: this.leases.numberOf(hexOf(first)),
          ttlMs: numberOf(second),
          metadata: textOf(third),
        };
      case PRIMITIVE.takeOver:
        return { ...head, secret: this.secrets.numberOf(hexOf(first)) };
      case PRIMITIVE.policySet:
        return { ...head, ...policyFields(fields) };
      case PRIMITIVE.upgrade:
      case PRIMITIVE.downgrade:
        return { ...head, lease: this.leases.numberOf(hexOf(first)), token: numberOf(second) };
      case KIND.release:
        return {
          ...head,
          lease: this.leases.numberOf(hexOf(first)),
          unfinished: flagOf(second),
          unused: flagOf(fields[7]),
        };
      case KIND.cancel:
        return { ...head, target: targetOf(first) };
      case KIND.open:
        return { ...head, ttlMs: numberOf(first), metadata: textOf(second) };
      case ACKNOWLEDGE:
        // The model keeps acknowledgements beside a sequence, which this command ignores.
        return { ...head, request: requestOf(1, acknowledged) };
      case KEEP_WAITS:
        return { ...head, numbers: first as number[] };
      case KIND.close:
        return { ...head, unfinished: flagOf(first) };
      case ADMIN.forceRelease:
        return {
          ...head,
          ...saidBy(fields[8], fields[9]),
          name: textOf(first),
          lease: second == null ? undefined : this.leases.numberOf(hexOf(second)),
          token: numberOf(third),
        };
      case ADMIN.disable:
      case ADMIN.enable: {
        const isPrefix = first == null;
        const name = textOf(isPrefix ? second : first);
        return { ...head, ...saidBy(third, fields[8]), name, isPrefix };
      }
      case ADMIN.expireSession: {
        const targetSession = this.sessions.numberOf(hexOf(first));
        return { ...head, ...saidBy(second, third), targetSession };
      }
      case CHANGE_MEMBERS:
        return { ...head, action: numberOf(second), memberId: numberOf(third) };
      case ADMIN.report:
        return { ...head, ...reportFields(fields) };
      default:
        return { ...head, ttlMs: numberOf(first) };
    }
  }
}

/** Who asks, and why. */
function saidBy(actor: unknown, reason: unknown): Partial<ModelCommand> {
  return { owner: textOf(actor), metadata: textOf(reason) };
}

function accessFields(fields: readonly unknown[]): Partial<ModelCommand> {
  const [kind, , , , , ...values] = fields;
  const keys = ACCESS_FIELDS[kind as number] ?? [];
  const pairs = keys.map((key, at) => {
    const value = values[at];
    return [key, key === 'tokenHash' ? hexOf(value) : (numberOf(value) ?? textOf(value))];
  });
  const [first, second] = values.slice(keys.length);
  const rest = kind === NOTE ? { name: textOf(first) } : saidBy(first, second);
  return { ...rest, access: Object.fromEntries(pairs) };
}

function policyFields(fields: readonly unknown[]): Partial<ModelCommand> {
  const limits = Object.fromEntries(
    POLICY_LIMITS.map((key, at) => [key, numberOf(fields[6 + at])]),
  );
  const policy = { subject: textOf(fields[5]) ?? '', ...limits, fencing: textOf(fields[12]) };
  return { ...saidBy(fields[13], fields[14]), policy };
}

function reportFields(fields: readonly unknown[]): Partial<ModelCommand> {
  const [token, mark, refusals] = fields.slice(6, 9).map(numberOf);
  return { name: textOf(fields[5]), token, mark, refusals, metadata: textOf(fields[9]) };
}

function targetOf(target: unknown): ModelCommand['target'] {
  if (typeof target === 'number') return { kind: 'sequence', sequence: target };
  return { kind: 'free', id: textOf(target) ?? '' };
}

function acquireFields(fields: readonly unknown[]): Partial<ModelCommand> {
  const at = (place: number): number | undefined => numberOf(fields[place]);
  return {
    name: textOf(fields[5]),
    ttlMs: at(6),
    waitMs: at(7),
    mode: at(8),
    permits: at(9),
    capacity: at(10),
    expectedRevision: at(11),
    owner: textOf(fields[12]),
    metadata: textOf(fields[13]),
    lockDelayMs: at(15),
    holdMsMax: at(16),
    acceptsHoldMax: flagOf(fields[17]),
    holdMsMin: at(18),
    askYield: flagOf(fields[19]),
    moreNames: Array.isArray(fields[20]) ? fields[20].map((name) => textOf(name) ?? '') : undefined,
  };
}

/** The outcome in the model's words; its subject is judged by what the ids were learnt for. */
function plainOf(outcome: SeenOutcome, subject: string): ModelOutcome {
  const { code, kind, replay, entryTime, token, revision, deadline, ttlMs } = outcome;
  const { ahead, cause, holderSince, holderPrincipal } = outcome;
  const blob = text.decode(outcome.blob);
  const numbers = { token, revision, deadline, ttlMs, ahead, cause, holderSince, holderPrincipal };
  return outcomeOf({ code, kind, replay, entryTime, subject, ...numbers, blob });
}

function eventOf(event: SeenEvent): string {
  const { kind, revision, token, place, cause, lock } = event;
  return JSON.stringify([kind, revision, lock, token, place, cause]);
}

/** Replays the log in the naive machine and compares. Stops at the first difference. */
export function checkModel(entries: readonly LedgerEntry[], settings: Settings): Verdict {
  const verdict = new Verdict('model');
  const machine = new NaiveMachine(settings);
  const reader = new Reader();
  for (const entry of entries) {
    if (!compareEntry(entry, machine, reader, verdict)) break;
  }
  return verdict;
}

function compareEntry(
  entry: LedgerEntry,
  machine: NaiveMachine,
  reader: Reader,
  verdict: Verdict,
): boolean {
  const { index } = entry;
  const same = (got: unknown, wanted: unknown, about: string): boolean => {
    const [left, right] = [JSON.stringify(got), JSON.stringify(wanted)];
    verdict.demand(left === right, () => `entry ${index}, ${about}: got ${left}, wanted ${right}`);
    return left === right;
  };
  machine.beginEntry(stampIn(entry.data), levelIn(entry.data), floorIn(entry.data));
  if (!same(machine.featureLevel >= LEVEL_FLOOR, true, 'at the floor or above')) return false;
  reader.learn(machine, entry.data);
  const operations = operationsOf(entry.data);
  if (!same(entry.outcomes.length, operations.length, 'operations')) return false;
  const wanted: ModelOutcome[] = [];
  for (const [at, operation] of operations.entries()) {
    const command = reader.commandOf(operation);
    const model = machine.applyCommand(command);
    wanted.push(model);
    const outcome = entry.outcomes[at] as SeenOutcome;
    reader.learn(machine, entry.data);
    const about = `operation ${at} ${JSON.stringify(command)}`;
    const answered = plainOf(outcome, model.subject);
    if (!same(withoutCycle(answered), model, about)) return false;
    if (!same(cycleFault(machine, command, answered), '', `cycle of ${about}`)) return false;
    if (!same(isKnown(outcome, model.subject, reader), true, `id of ${model.subject}`))
      return false;
  }
  const step = machine.endEntry(wanted);
  const got = entry.completions.map(({ place, outcome: { code, token, id } }) => {
    return [place, code, token, id === '' ? '' : `lease ${reader.leases.numberOf(id)}`];
  });
  const due = step.completions.map(({ place, outcome: { code, token, subject } }) => {
    return [place, code, token, subject];
  });
  if (!same(got, due, 'completions')) return false;
  const events = step.events.map((event) => {
    const { kind, revision, name, token, place, cause } = event;
    return JSON.stringify([kind, revision, name, token, place, cause]);
  });
  return same(entry.events.map(eventOf), events, 'events');
}

/** The id that was answered is the one that its subject got when it was made. */
function isKnown(outcome: SeenOutcome, subject: string, reader: Reader): boolean {
  if (subject === '') return outcome.id === '';
  const [what, number] = subject.split(' ');
  const names = what === 'session' ? reader.sessions : reader.leases;
  return names.numberOf(outcome.id) === Number(number);
}
