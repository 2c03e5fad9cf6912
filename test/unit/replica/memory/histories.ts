/** Histories in which a table has a peak, of which a few scattered records stay. */
import { Command } from '../../../../src/core/locks/command.js';
import { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import { Outcome } from '../../../../src/core/locks/outcome.js';
import { MachineRestorer } from '../../../../src/core/locks/snapshot/restorer.js';
import { TICK_MS } from '../../../../src/limits.js';
import { ApplyProgress } from '../../../../src/replica/base/apply-progress.js';
import type { ReplicaOptions } from '../../../../src/replica/base/options.js';
import { Attachments } from '../../../../src/replica/connections/attachments.js';
import { Shrinker } from '../../../../src/replica/quotas/shrinker.js';
import { FEATURE_LEVEL_MAX } from '../../../../src/schema/commands.js';
import { OutcomeCode } from '../../../../src/schema/errors.js';
import { defaultSettings, type Settings } from '../../../../src/schema/settings.js';
import { fillCommand, type Id } from '../../../model/command-bytes.js';
import type { ModelCommand } from '../../../model/model-types.js';
import { acquire, open, renew } from '../../core/locks/lock-driver.js';

const DIGEST_KEY = Uint32Array.of(1, 2, 3, 4);
const BATCH = 1_000;
/** One record in this many outlives the peak. */
export const KEPT_EVERY = 997;
const SHORT_MS = 20_000;
const LONG_MS = 3_600_000;
const EXPECTED: readonly number[] = [OutcomeCode.Ok, OutcomeCode.Queued, OutcomeCode.LockBusy];

/** A lock machine with the parts of a replica that free its memory, on a virtual clock. */
export class Host {
  readonly machine: LockMachine;
  readonly applying = new ApplyProgress();
  readonly attachments = new Attachments();
  readonly shrinker = new Shrinker();
  readonly outcome = new Outcome();
  private readonly command = new Command();
  private nowMs = 0;

  constructor(
    settings: Partial<Settings>,
    readonly options: Pick<ReplicaOptions, 'shrinking' | 'onGarbage'> = {},
  ) {
    const bounds = { sessionsPerPrincipalMax: 1_000_000, waitersPerLockMax: 1_000_000 };
    const all = { ...defaultSettings(), ...bounds, implicitLapseMs: LONG_MS, ...settings };
    this.machine = new LockMachine(all, DIGEST_KEY);
    this.machine.raiseLevel(FEATURE_LEVEL_MAX);
  }

  /** Calls `apply` for each number below `count`, in entries of BATCH. */
  each(count: number, apply: (at: number) => void): void {
    for (let first = 0; first < count; first += BATCH) {
      const index = this.machine.appliedIndex + 1;
      this.machine.beginEntry(index, this.nowMs, index, 2, 3, 4);
      for (let at = first; at < Math.min(first + BATCH, count); at += 1) apply(at);
      this.machine.endEntry();
    }
  }

  /** Returns the id of what the command made. */
  apply(plain: ModelCommand, lease: Id | null = null): Id {
    const { command, outcome } = this;
    fillCommand(command, plain, null, lease, null);
    this.machine.apply(command, outcome);
    if (!EXPECTED.includes(outcome.code))
      throw new Error(`${JSON.stringify(plain)} got ${outcome.code}`);
    return [outcome.id0, outcome.id1, outcome.id2, outcome.id3];
  }

  /** Lets the short-lived records of a peak of `count`, and their results, run out. */
  expire(count: number): void {
    for (let round = 0; round < 3; round += 1) {
      this.nowMs += 3 * this.machine.settings.resultRetentionMs;
      this.each(2 * count, () => undefined);
    }
  }

  tick(): void {
    this.nowMs += TICK_MS;
    this.shrinker.onTick(this, 1, 1_000 * this.nowMs);
  }
}

/** The machine of a node that starts from a snapshot of `machine`. */
export function freshCopy(machine: LockMachine): LockMachine {
  const restorer = new MachineRestorer(DIGEST_KEY, new Uint32Array(2));
  machine.writeSnapshot(1 << 16, (chunk) => {
    restorer.add(chunk);
    while (!restorer.step(BATCH));
  });
  const copy = restorer.finish();
  if (copy === null) throw new Error(restorer.fault);
  return copy;
}

function lifeOf(at: number): number {
  return at % KEPT_EVERY === KEPT_EVERY - 1 ? LONG_MS : SHORT_MS;
}

export const HISTORIES: Record<string, (host: Host, count: number) => void> = {
  'leases and their names': (host, count) =>
    host.each(count, (at) => host.apply(acquire(`job/${at}`, `r${at}`, { ttlMs: lifeOf(at) }))),
  sessions: (host, count) =>
    host.each(count, (at) => host.apply(open(`r${at}`, { ttlMs: lifeOf(at) }))),
  'waits with owners': (host, count) => {
    host.each(100, (at) => host.apply(acquire(`hot/${at}`, `h${at}`, { ttlMs: LONG_MS })));
    host.each(count - 100, (at) => {
      host.apply(acquire(`hot/${at % 100}`, `r${at}`, { waitMs: lifeOf(at), owner: `o${at}` }));
    });
  },
  'stored results': (host, count) =>
    host.each(count, (at) => {
      host.apply(acquire('job', `r${at}`, { ttlMs: SHORT_MS, notAfter: lifeOf(at) }));
    }),
  'metadata that grew and shrank': (host, count) => {
    const ids: Id[] = [];
    host.each(count / 10, (at) => {
      ids.push(host.apply(acquire(`job/${at}`, `r${at}`, { ttlMs: lifeOf(at) })));
    });
    for (const bytes of [1_000, 700, 500, 300]) {
      const metadata = 'm'.repeat(bytes);
      const isChanged = (at: number): boolean => at % 100 >= (1_000 - bytes) / 100;
      host.each(ids.length, (at) => isChanged(at) && host.apply(renew(0, { metadata }), ids[at]));
    }
  },
  'tenants that came and went': (host, count) =>
    host.each(count / 10, (at) => {
      host.apply(acquire(`t${at}/job`, 'r', { ttlMs: lifeOf(at), principal: 2 + at }));
    }),
};
