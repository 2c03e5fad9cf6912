/**
 * Records what each node applied, and checks that all nodes agree across restarts on every entry,
 * outcome, event and digest (I5). Also checks that an applied entry is durable on a majority (I10).
 * Some nodes have the fast path off, so this also compares the two paths.
 */
import { crc32 } from 'node:zlib';
import type { Command } from '../../src/core/locks/command.js';
import type { LockEvent } from '../../src/core/locks/event.js';
import type { LockMachine } from '../../src/core/locks/lock-machine.js';
import type { Outcome } from '../../src/core/locks/outcome.js';
import { type Entry, EntryKind } from '../../src/core/raft/message.js';
import type { EventOptions } from '../../src/schema/rows/lease-options.js';
import { decodeMembers, type MemberRecord } from '../../src/wire/disk/membership-record.js';
import { rowOf } from '../model/run-row.js';
import { operationsOf } from './checkers/logged-operation.js';

/** One committed event, as a watcher would be told of it. */
export interface SeenEvent {
  readonly kind: number;
  readonly revision: number;
  readonly token: number;
  readonly place: number;
  readonly cause: number;
  readonly lock: string;
  /** Stamp of its entry, ms of cluster time. */
  readonly stampMs: number;
  readonly options?: EventOptions;
}

/** A plain copy of an outcome. */
export interface SeenOutcome {
  readonly code: number;
  readonly kind: number;
  readonly replay: boolean;
  readonly entryTime: number;
  readonly id: string;
  readonly token: number;
  readonly revision: number;
  readonly deadline: number;
  readonly ttlMs: number;
  readonly ahead: number;
  readonly cause: number;
  readonly holderSince: number;
  readonly holderPrincipal: number;
  readonly blob: Uint8Array;
}

export interface SeenCompletion {
  readonly place: number;
  readonly outcome: SeenOutcome;
}

/** One applied entry. */
export interface LedgerEntry {
  readonly index: number;
  readonly term: number;
  readonly stampMs: number;
  /** The entry's bytes, as the nodes have them. */
  readonly data: Uint8Array;
  /** When it was first applied anywhere, and when its leader made it, µs of true time. */
  readonly appliedUs: number;
  readonly madeUs: number;
  readonly makerId: number;
  readonly outcomes: readonly SeenOutcome[];
  readonly completions: readonly SeenCompletion[];
  readonly events: readonly SeenEvent[];
  /** One number over all of it, to compare other nodes with. */
  readonly sum: number;
  /** State digest after it, and the last revision. */
  readonly digest: string;
  readonly revision: number;
  /** After it something waits for cluster time. */
  readonly hasDeadlines: boolean;
}

/** The members that an entry put in force; index and term 0 for the bootstrap. */
export interface Config {
  readonly index: number;
  readonly term: number;
  readonly records: readonly MemberRecord[];
  /** Disks of the voters. */
  readonly voters: readonly number[];
}

const CHANGE_MEMBERS = 61;
const DISKS_MAX = 31;

/** What one node gathers while it applies an entry. */
class Draft {
  sum = 0;
  /** Apart from `sum`, because pauses change how completions and outcomes interleave. */
  completionSum = 0;
  stampMs = 0;
  outcomes: SeenOutcome[] = [];
  events: SeenEvent[] = [];
  /** How many of the events that the machine still holds are among them. */
  copied = 0;
  completions: SeenCompletion[] = [];
}

const text = new TextDecoder();

function hex(id0: number, id1: number, id2: number, id3: number): string {
  if ((id0 | id1 | id2 | id3) === 0) return '';
  const word = (value: number): string => (value >>> 0).toString(16).padStart(8, '0');
  return word(id0) + word(id1) + word(id2) + word(id3);
}

export function copyOutcome(outcome: Outcome): SeenOutcome {
  return {
    code: outcome.code,
    kind: outcome.kind,
    replay: outcome.replay,
    entryTime: outcome.entryTime,
    id: hex(outcome.id0, outcome.id1, outcome.id2, outcome.id3),
    token: outcome.token,
    revision: outcome.revision,
    deadline: outcome.deadline,
    ttlMs: outcome.ttlMs,
    ahead: outcome.ahead,
    cause: outcome.cause,
    holderSince: outcome.holderSince,
    holderPrincipal: outcome.holderPrincipal,
    blob: outcome.blob.slice(),
  };
}

function mix(sum: number, value: number): number {
  const mixed = Math.imul(sum ^ (value | 0), 0x01000193) ^ Math.floor(value / 2 ** 32);
  return (mixed ^ (mixed >>> 15)) | 0;
}

function mixOutcome(sum: number, outcome: Outcome): number {
  let mixed = mix(sum, outcome.code);
  mixed = mix(mixed, outcome.replay ? 1 : 0);
  mixed = mix(mixed, outcome.entryTime);
  mixed = mix(mixed, outcome.id0);
  mixed = mix(mixed, outcome.id3);
  mixed = mix(mixed, outcome.token);
  mixed = mix(mixed, outcome.revision);
  mixed = mix(mixed, outcome.deadline);
  mixed = mix(mixed, outcome.cause);
  return mix(mixed, outcome.ahead);
}

export class Ledger {
  /** Position is index - 1. */
  readonly entries: LedgerEntry[] = [];
  readonly problems: string[] = [];
  /** Snapshots that a node went on from. */
  snapshots = 0;
  /** Operations that took the fast path at any node, and the revision of the newest. */
  inRuns = 0;
  private newestInRun = 0;
  /** A leader made a change of members. */
  onConfig: (nodeId: number, config: Config) => void = () => undefined;
  /** A node was the first to apply an entry. */
  onFirst: (nodeId: number, entry: LedgerEntry) => void = () => undefined;
  bootstrapRecord: readonly MemberRecord[] = [];
  /** The newest members that any node has applied. */
  config: Config = { index: 0, term: 0, records: [], voters: [] };
  /** Those that were applied, the oldest first. */
  readonly committedConfigs: Config[] = [];
  /** Every membership that was ever handed to a log, by `index/term`. */
  readonly configs = new Map<string, Config>();
  private readonly disks = new Map<string, number>();
  /** Disks, as bits, that had entry `index/term` at some time. */
  private readonly stored = new Map<string, number>();
  private readonly made = new Map<string, { atUs: number; nodeId: number }>();
  private readonly drafts = new Map<number, Draft>();

  constructor(private readonly nowUs: () => number) {}

  /** The members before the first change. */
  found(records: readonly MemberRecord[]): void {
    this.bootstrapRecord = records;
    this.config = this.configOf(0, 0, records);
    this.committedConfigs.push(this.config);
  }

  /** The cluster starts from this state. Empty entries stand for those that led to it. */
  startAt(machine: LockMachine): void {
    const { now: stampMs, revision, hasDeadlines } = machine;
    const state = { stampMs, revision, hasDeadlines, digest: machine.digest(), sum: 0 };
    const making = { term: 1, appliedUs: this.nowUs(), madeUs: this.nowUs(), makerId: 0 };
    const content = { data: new Uint8Array(32), outcomes: [], completions: [], events: [] };
    for (let index = 1; index <= machine.appliedIndex; index += 1) {
      this.entries.push({ index, ...state, ...making, ...content });
    }
  }

  /** A small number for a disk, the same for as long as it exists. */
  diskBit(diskId: Uint8Array): number {
    const name = Buffer.from(diskId).toString('hex');
    const bit = this.disks.get(name) ?? this.disks.size;
    if (bit >= DISKS_MAX) throw new Error('more disks than a run may have');
    this.disks.set(name, bit);
    return bit;
  }

  private configOf(index: number, term: number, records: readonly MemberRecord[]): Config {
    const voters = records.filter(({ isLearner }) => !isLearner);
    return { index, term, records, voters: voters.map(({ diskId }) => this.diskBit(diskId)) };
  }

  private noteConfig(nodeId: number, { index, term, data }: Entry): void {
    const [operation] = operationsOf(data);
    const record = operation?.fields[0] === CHANGE_MEMBERS ? operation.fields[5] : null;
    const records = record instanceof Uint8Array ? decodeMembers(record) : 'is not there';
    if (typeof records === 'string') {
      this.problems.push(`members: the record at ${index} ${records}`);
      return;
    }
    const config = this.configOf(index, term, records);
    this.configs.set(`${index}/${term}`, config);
    this.onConfig(nodeId, config);
  }

  /** A node handed an entry to its log for the first time: if it is its leader, it made it now. */
  noteMade(nodeId: number, entries: readonly Entry[]): void {
    for (const entry of entries) {
      const key = `${entry.index}/${entry.term}`;
      if (this.made.has(key)) continue;
      this.made.set(key, { atUs: this.nowUs(), nodeId });
      if (entry.kind === EntryKind.Membership) this.noteConfig(nodeId, entry);
    }
  }

  noteStored(diskBit: number, index: number, term: number): void {
    const key = `${index}/${term}`;
    this.stored.set(key, (this.stored.get(key) ?? 0) | (1 << diskBit));
  }

  /** A node goes on from a snapshot: it is the state at its index, as all others had it (I5). */
  checkSnapshot(nodeId: number, machine: LockMachine): void {
    const index = machine.appliedIndex;
    this.snapshots += 1;
    const entry = this.entries[index - 1];
    // Its head has what no digest covers.
    const isHeadSame = entry?.stampMs === machine.now && entry.revision === machine.revision;
    if (entry?.digest === machine.digest() && isHeadSame) return;
    this.problems.push(`snapshots: node ${nodeId} goes on from another state at ${index}`);
  }

  /** Listens to one life of a node's machine. */
  attach(nodeId: number, machine: LockMachine, entryAt: (index: number) => Entry | undefined) {
    const { beginEntry, apply, applyRun, endEntry } = machine;
    const draft = new Draft();
    this.drafts.set(nodeId, draft);
    const takeOutcome = (outcome: Outcome): void => {
      draft.sum = mixOutcome(draft.sum, outcome);
      if (machine.appliedIndex > this.entries.length) draft.outcomes.push(copyOutcome(outcome));
    };
    const takeEvents = (): void => {
      for (; draft.copied < machine.events.count; draft.copied += 1) {
        draft.events.push(copyEvent(machine, machine.events.at(draft.copied), draft.stampMs));
      }
    };
    machine.beginEntry = (index, stampMs, ...entropy): void => {
      draft.sum = mix(stampMs, entropy[0]);
      draft.completionSum = 0;
      draft.stampMs = stampMs;
      draft.outcomes = [];
      draft.events = [];
      draft.copied = 0;
      draft.completions = [];
      beginEntry.call(machine, index, stampMs, ...entropy);
    };
    machine.apply = (command: Command, outcome: Outcome): boolean => {
      if (!apply.call(machine, command, outcome)) return false;
      takeOutcome(outcome);
      return true;
    };
    machine.applyRun = (queue, run): boolean => {
      const isDeclined = applyRun.call(machine, queue, run);
      takeEvents();
      for (let row = 0; row < run.count; row += 1) {
        const { outcome, event } = rowOf(run, row, machine.now);
        draft.events.push(copyEvent(machine, event, draft.stampMs));
        takeOutcome(outcome);
        if (event.revision > this.newestInRun) this.inRuns += 1;
        this.newestInRun = Math.max(this.newestInRun, event.revision);
      }
      return isDeclined;
    };
    const { completions } = machine;
    const dropCompletions = completions.drop.bind(completions);
    completions.drop = (): void => {
      for (let i = 0; i < completions.count; i += 1) {
        const { place, outcome } = completions.at(i);
        draft.completionSum = mixOutcome(mix(draft.completionSum, place), outcome);
        draft.completions.push({ place, outcome: copyOutcome(outcome) });
      }
      dropCompletions();
    };
    const { drop } = machine.events;
    machine.events.drop = (): void => {
      takeEvents();
      draft.copied = 0;
      drop.call(machine.events);
    };
    machine.endEntry = (): void => {
      endEntry.call(machine);
      takeEvents();
      this.onApplied(nodeId, machine, draft, entryAt(machine.appliedIndex));
    };
  }

  private onApplied(
    nodeId: number,
    machine: LockMachine,
    draft: Draft,
    entry: Entry | undefined,
  ): void {
    const index = machine.appliedIndex;
    let sum = mix(draft.sum, draft.completionSum);
    if (entry !== undefined) sum = mix(sum, crc32(entry.data));
    for (const event of draft.events) {
      sum = mix(mix(mix(sum, event.kind), event.revision), event.cause);
      sum = mix(mix(sum, event.token), event.place);
    }
    const known = this.entries[index - 1];
    const digest = machine.digest();
    if (known === undefined) {
      this.add(machine, draft, entry, sum, digest, nodeId);
      return;
    }
    if (entry !== undefined && entry.term !== known.term) {
      this.problems.push(
        `I5: node ${nodeId} applied term ${entry.term} at ${index}, another term ${known.term}`,
      );
    } else if (sum !== known.sum) {
      this.problems.push(`I5: node ${nodeId} applied another entry or result at ${index}`);
    }
    if (digest !== known.digest) {
      this.problems.push(`digest: node ${nodeId} differs after entry ${index}`);
    }
  }

  private add(
    machine: LockMachine,
    draft: Draft,
    entry: Entry | undefined,
    sum: number,
    digest: string,
    nodeId: number,
  ): void {
    const index = machine.appliedIndex;
    if (entry === undefined || index !== this.entries.length + 1) {
      this.problems.push(`I5: node ${nodeId} applied ${index} after ${this.entries.length}`);
      return;
    }
    const { term, data } = entry;
    const made = this.made.get(`${index}/${term}`);
    this.entries.push({
      index,
      term,
      stampMs: draft.stampMs,
      data: data.slice(),
      appliedUs: this.nowUs(),
      madeUs: made?.atUs ?? this.nowUs(),
      makerId: made?.nodeId ?? 0,
      outcomes: draft.outcomes,
      completions: draft.completions,
      events: draft.events,
      sum,
      digest,
      revision: machine.revision,
      hasDeadlines: machine.hasDeadlines,
    });
    const config = this.configs.get(`${index}/${term}`);
    if (config !== undefined) {
      this.config = config;
      this.committedConfigs.push(config);
    }
    this.checkStored(nodeId, index, term);
    this.onFirst(nodeId, this.entries[index - 1] as LedgerEntry);
  }

  /**
   * I5, I10: what is applied anywhere is durable on a majority: of the members that are committed,
   * or of those that its leader has put in force since.
   */
  private checkStored(nodeId: number, index: number, term: number): void {
    const disks = this.stored.get(`${index}/${term}`) ?? 0;
    const isMajority = ({ voters }: Config): boolean =>
      voters.filter((bit) => (disks & (1 << bit)) !== 0).length * 2 > voters.length;
    if (isMajority(this.config)) return;
    for (const config of this.configs.values()) {
      if (config.index > this.config.index && isMajority(config)) return;
    }
    const count = disks.toString(2).replaceAll('0', '').length;
    this.problems.push(
      `I10: node ${nodeId} applied ${index} of term ${term}, which ${count} disks have`,
    );
  }
}

function copyEvent(machine: LockMachine, event: LockEvent, stampMs: number): SeenEvent {
  const { kind, revision, token, place, cause, options } = event;
  const lock = text.decode(machine.eventName(event));
  return { kind, revision, token, place, cause, lock, stampMs, ...(options && { options }) };
}
