/**
 * Moves the slots of a prefix in passes. Each pass gives the idle slots at a source, and carries
 * their ownership records to the target. Slots in use stay with the source until a later pass.
 */

import type { LockSummary } from '../../client/row-views.js';
import { TimeLeft } from '../../client/time/time-left.js';
import { assert } from '../../collections/assert.js';
import { textBytes } from '../../collections/byte-text.js';
import { Commands } from '../../schema/commands.js';
import {
  addHashSlots,
  HASH_SLOTS,
  type HashSlotSet,
  noHashSlots,
} from '../../schema/shards/hash-slot.js';
import { runsOf, tableOf, tablesUnder } from '../../schema/shards/table.js';
import { formatDuration } from '../../views/format.js';
import { shownPrefix, tablePrefixOf } from '../../wire/client/shard-map.js';
import { OptionError } from '../terminal/option-error.js';
import { demandEqualConfig } from './config-copy.js';
import { demandNoOldClients, locksInUse, outlasts } from './move-blockers.js';
import { checkNewPrefix, slotsIn, type Transfer, transfersOf } from './move-plan.js';
import { reconcile } from './reconcile.js';
import { conflict, within } from './refusal.js';
import { nameOf, type Shard, type ShardSet } from './shard-set.js';

/** Each pass scans the locks of a source, so passes that achieve nothing become less frequent. */
const PASS_MS_LEAST = 20;
const PASS_MS_MAX = 1_000;
const PAUSED_PASS_MS_MAX = 100;
/** Locks that have kept their slots for this long are named. */
const QUIET_MS = 500;
const ALL_HASH_SLOTS = addHashSlots(noHashSlots(), 0, HASH_SLOTS);

export interface MovePlan {
  readonly prefix: string;
  /** The names of the target shards, which get equal shares. */
  readonly to: readonly string[];
  readonly timeoutMs: number;
  readonly slotsMax?: number | undefined;
  readonly isAtomic?: boolean;
  /** Each source may refuse new acquires once, for this long. */
  readonly pauseMs?: number;
  readonly isNewPrefixMeant?: boolean;
  readonly allowsOldClients?: boolean;
  readonly isDryRun?: boolean;
  /** Ends the move after the present step. */
  readonly signal?: AbortSignal;
  /** The move calls this after its checks and before any change. A rejection cancels the move. */
  confirm?(outline: MoveOutline): Promise<void>;
  onProgress?(moved: number, total: number): void;
  /** The move calls this once for each grace period, detour or source that it has to wait for. */
  onWait?(reason: string): void;
}

export interface MoveOutline {
  readonly transfers: readonly Transfer[];
  readonly isNewPrefix: boolean;
  /** True if no slot has ever moved. */
  readonly isFirst: boolean;
  /** Longer prefixes of the layout, whose names stay where they are. */
  readonly exceptions: readonly string[];
}

export interface Moved extends MoveOutline {
  readonly moved: number;
  readonly remaining: number;
  /** Some of the locks in use at the shards that still have slots to give. */
  readonly locks: readonly string[];
}

class Move {
  private readonly prefix: string;
  private readonly tablePrefix: Uint8Array;
  private readonly targets: readonly number[];
  /** Maps each paused source to one of its targets, and to the time that the pause has left. */
  private readonly pauses = new Map<Shard, { toShard: number; left: TimeLeft }>();
  /** For each source that has kept slots: a test for its lasting locks, and when to name them. */
  private readonly blocked = new Map<
    Shard,
    { test(lock: LockSummary): boolean; quiet: TimeLeft }
  >();
  private readonly waits = new Set<string>();
  private moved = 0;

  constructor(
    private readonly set: ShardSet,
    private readonly plan: MovePlan,
  ) {
    this.prefix = tablePrefixOf(plan.prefix);
    this.tablePrefix = textBytes(this.prefix);
    this.targets = plan.to.map((name, at) => {
      if (plan.to.indexOf(name) < at)
        throw new OptionError('--to', `names the shard ${name} twice`);
      const { number, state } = set.named('--to', name);
      if (state === 'active') return number;
      throw new OptionError('--to', `the shard ${name} is being removed`);
    });
    if (plan.isAtomic && (this.targets.length > 1 || plan.slotsMax !== undefined)) {
      throw new OptionError('--atomic', 'goes with one shard in --to, and without --slots');
    }
  }

  private get transfers(): Transfer[] {
    const slotsMax = (this.plan.slotsMax ?? Infinity) - this.moved;
    return transfersOf(this.set.view, this.prefix, this.targets, slotsMax);
  }

  private get sources(): Shard[] {
    return [...new Set(this.transfers.map(({ from }) => this.set.demandAttached(from)))];
  }

  private get isPausing(): boolean {
    return this.sources.some((source) => this.pauses.get(source)?.left.isOver === false);
  }

  async run(): Promise<Moved> {
    const { set, plan } = this;
    const outline = this.outline();
    const targets = this.targets.map((number) => set.demandAttached(number));
    const needed = [...new Set([...targets, ...this.sources])];
    await demandEqualConfig(set, needed);
    if (!plan.allowsOldClients) await Promise.all(this.sources.map(demandNoOldClients));
    if (!plan.isDryRun) {
      await plan.confirm?.(outline);
      const timeLeft = new TimeLeft(set.operator.clock, plan.timeoutMs);
      if (outline.transfers.length > 0) await this.outwaitGrace(needed, timeLeft);
      await reconcile(set, { needed, prefixes: [this.prefix] });
      await this.passUntilDone(timeLeft).finally(() => this.endPauses());
      await reconcile(set, { needed });
    }
    const locks = await Promise.all(
      this.sources.map((source) => locksInUse(source, this.tablePrefix)),
    );
    return {
      ...outline,
      moved: this.moved,
      remaining: slotsIn(this.transfers),
      locks: locks.flat(),
    };
  }

  private outline(): MoveOutline {
    const { transfers, plan } = this;
    const { view } = this.set;
    const [own, ...longer] = tablesUnder(view.tables, this.tablePrefix);
    const isNewPrefix = own?.prefix !== this.prefix;
    if (isNewPrefix) {
      checkNewPrefix(plan.prefix, view, slotsIn(transfers), plan.isNewPrefixMeant === true);
    }
    const isFirst = view.tables.every(({ cells }) => cells.every((cell) => cell === 0));
    return { transfers, isNewPrefix, isFirst, exceptions: longer.map(shownPrefix) };
  }

  /** A source gives nothing in its grace period, and a target would grant nothing. */
  private async outwaitGrace(shards: readonly Shard[], timeLeft: TimeLeft): Promise<void> {
    for (const shard of shards) {
      const what = `the grace period of ${nameOf(shard)}`;
      for (;;) {
        const { grace_ms_left: leftMs } = await shard.link.readStatus();
        if (leftMs === 0) break;
        if (leftMs >= timeLeft.ms || this.plan.signal?.aborted) {
          throw conflict(`${what} lasts another ${formatDuration(leftMs)}; nothing was moved`);
        }
        this.noteWait(what, leftMs);
        await this.set.sleep(Math.min(leftMs + PASS_MS_LEAST, PASS_MS_MAX));
      }
    }
  }

  private async passUntilDone(timeLeft: TimeLeft): Promise<void> {
    const { plan } = this;
    for (let waitMs = PASS_MS_LEAST; !plan.signal?.aborted; ) {
      const before = this.moved;
      for (const transfer of this.transfers) await this.pass(transfer);
      const remaining = slotsIn(this.transfers);
      plan.onProgress?.(this.moved, this.moved + remaining);
      if (remaining === 0 || timeLeft.isOver) return;
      const longestMs = this.isPausing ? PAUSED_PASS_MS_MAX : PASS_MS_MAX;
      waitMs = this.moved > before ? PASS_MS_LEAST : Math.min(2 * waitMs, longestMs);
      await this.set.sleep(Math.min(waitMs, timeLeft.ms));
    }
  }

  private async pass({ from, to: toShard, slots: slotsMax }: Transfer): Promise<void> {
    const { set, plan, tablePrefix } = this;
    assert(from !== toShard && slotsMax > 0, 'a transfer gives some slots to another shard');
    const source = set.demandAttached(from);
    const pair = [set.demandAttached(toShard), source];
    const give = { tablePrefix, slotSet: ALL_HASH_SLOTS, toShard, slotsMax, atomic: plan.isAtomic };
    // The ownership records are carried also after an error, because the source may have given
    // them.
    const [, given = 0, detourMs = 0] = (await source.link
      .change(Commands.ShardGive, give)
      .finally(() => reconcile(set, { needed: pair, among: pair }))
      .catch((error) => {
        const advice = 'run it again, or holdfast shard sync, so that every slot has an owner';
        throw within(`the move was interrupted; ${advice}`, error);
      })) as readonly number[];
    this.moved += given;
    if (given === slotsMax) return;
    if (detourMs > 0)
      this.noteWait(`the detour after an earlier move to ${nameOf(source)}`, detourMs);
    else if (await this.shouldPause(source)) {
      const { pauseMs = 0 } = plan;
      this.pauses.set(source, { toShard, left: new TimeLeft(set.operator.clock, pauseMs) });
      const slotSet = this.slotsToPause(source);
      await source.link.change(Commands.ShardGive, { ...give, slotSet, slotsMax: 0, pauseMs });
    }
  }

  /**
   * An atomic move gains nothing by a pause unless every lock drains in it. Sources pause one at a
   * time, because a holder in one of them may need a lock of another in order to finish.
   */
  private async shouldPause(source: Shard): Promise<boolean> {
    const { pauseMs = 0, isAtomic = false } = this.plan;
    const isDue = pauseMs > 0 && !this.pauses.has(source) && !this.isPausing;
    const { test, quiet } = this.blocked.get(source) ?? {
      test: outlasts(pauseMs || Infinity),
      quiet: new TimeLeft(this.set.operator.clock, QUIET_MS),
    };
    this.blocked.set(source, { test, quiet });
    const what = `${nameOf(source)} waits for locks that stay in use`;
    const needsLocks = isDue && isAtomic;
    if (!needsLocks && (!quiet.isOver || this.waits.has(what))) return isDue;
    const lasting = await locksInUse(source, this.tablePrefix, test);
    const until = needsLocks ? ', and pauses nothing meanwhile' : '';
    if (lasting.length > 0 && quiet.isOver) this.note(what, `${until}: ${lasting.join(', ')}`);
    return isDue && (!isAtomic || lasting.length === 0);
  }

  /** Returns up to twice as many slots as the source has yet to give, as not all will drain. */
  private slotsToPause({ map }: Shard): HashSlotSet {
    const slots = noHashSlots();
    let left = 2 * slotsIn(this.transfers.filter(({ from }) => from === map.shard));
    for (const { start, end, ownership } of runsOf(tableOf(map.tables, this.tablePrefix))) {
      if (ownership.owner !== map.shard) continue;
      addHashSlots(slots, start, Math.min(end, start + left));
      left -= end - start;
    }
    return slots;
  }

  private async endPauses(): Promise<void> {
    const fields = {
      tablePrefix: this.tablePrefix,
      slotSet: ALL_HASH_SLOTS,
      slotsMax: 0,
      pauseMs: 0,
    };
    // A pause also ends by itself.
    await Promise.allSettled(
      [...this.pauses].map(([{ link }, { toShard }]) =>
        link.change(Commands.ShardGive, { ...fields, toShard }),
      ),
    );
  }

  private noteWait(what: string, leftMs: number): void {
    this.note(what, ` lasts another ${formatDuration(leftMs)}`);
  }

  private note(what: string, more: string): void {
    if (!this.waits.has(what)) this.plan.onWait?.(what + more);
    this.waits.add(what);
  }
}

/** The move resolves even if slots remain. It changes nothing until its checks have passed. */
export async function movePrefix(set: ShardSet, plan: MovePlan): Promise<Moved> {
  return new Move(set, plan).run();
}
