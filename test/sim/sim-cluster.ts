/**
 * Runs the production replica on simulated devices. Nodes can crash, restart, pause, lose or damage
 * their disk, join and leave.
 */

import type { LockMachine } from '../../src/core/locks/lock-machine.js';
import { Role } from '../../src/core/raft/effects.js';
import type { Members } from '../../src/core/raft/members.js';
import { type Entry, type Message, MessageKind } from '../../src/core/raft/message.js';
import type { Raft } from '../../src/core/raft/raft.js';
import { SNAPSHOT_CHUNK_BYTES, TICK_MS } from '../../src/limits.js';
import type { CommittedMembers } from '../../src/replica/base/members.js';
import type { CompactionPolicy, ReplicaOptions } from '../../src/replica/base/options.js';
import type { FetchedSnapshot, SnapshotEvents } from '../../src/replica/ports.js';
import { Replica } from '../../src/replica/replica.js';
import { DEFAULT_POLICY } from '../../src/replica/snapshot/compaction-state.js';
import { FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MAX } from '../../src/schema/commands.js';
import { defaultSettings, type Settings } from '../../src/schema/settings.js';
import { restoreStart } from '../../src/server/disk/start-state.js';
import { FailedWrite } from '../../src/storage/failed-write.js';
import { LogError } from '../../src/storage/log/log-error.js';
import { decodeState } from '../../src/storage/log/state-record.js';
import { openSnapshots } from '../../src/storage/snapshots/snapshot-directory.js';
import { FEATURE_LEVEL_TAIL } from '../../src/storage/tail/write-ahead-tail.js';
import { DeviceError, PowerCut } from './devices/media.js';
import { Ledger } from './ledger.js';
import { writeOrigin } from './saved-state.js';
import { trueUnixMs } from './sim-clocks.js';
import { SimDisk } from './sim-disk.js';
import { type OpenedSimLog, openSimLog, type SimLog } from './sim-log.js';
import { simLosses } from './sim-losses.js';
import { type Acquaintance, acquaintanceOf, memberRecord, SimMembers } from './sim-members.js';
import { SimNetwork } from './sim-network.js';
import { simSecurity } from './sim-security.js';
import { SimSnapshotSender } from './sim-snapshot-sender.js';
import { SimSnapshots } from './sim-snapshots.js';
import type { World } from './world.js';

const US_PER_MS = 1_000;
const TURN_COST_US = 5;
/** The sender's clock: its bound on how long a snapshot stays is longer than a run. */
const SENDER_MS_PER_US = 0.02;
const CLUSTER_ID = new Uint8Array(16).fill(7);

/** The private parts of a replica that the simulator listens to. */
interface ReplicaParts {
  readonly machine: LockMachine;
  readonly appliedIndex: number;
  readonly raft: {
    readonly role: number;
    readonly term: number;
    readonly commitIndex: number;
    readonly baseIndex: number;
    readonly lastIndex: number;
    readonly members: Members;
    readonly membershipIndex: number;
    readonly progress: Raft['progress'];
    entryAt(index: number): Entry | undefined;
    transfer(nodeId: number): void;
  };
}

/** One node: a disk that stays, and a replica that lives until it crashes. */
export class SimNode {
  readonly disk = new SimDisk();
  replica: Replica | null = null;
  log: SimLog | null = null;
  snapshots: SimSnapshots | null = null;
  snapshotSender: SimSnapshotSender | null = null;
  /** Index of the snapshot that its last start went on from, 0 for none. */
  startedFrom = 0;
  /** Index of the snapshot that its last start took for intact, 0 for none. */
  chosenSnapshot = 0;
  /** Incremented at each start, so that callbacks of an earlier process are dropped. */
  life = 0;
  isPaused = false;
  /** What came while it was paused, in order. */
  readonly inbox: (() => void)[] = [];
  /** Rate of this node's clock: 1 is true time. */
  clockRate = 1;
  /** How far its wall clock is ahead of true time. */
  clockErrorMs = 0;
  /** The feature level that the current process announces. */
  featureLevel = FEATURE_LEVEL_MAX;
  /** Of the disk that it has now. */
  diskId: Uint8Array = new Uint8Array(0);
  /** The members that it was bootstrapped with, or joined; null: neither. */
  standing: CommittedMembers | null = null;
  /** Whom it knows; null before it ran. */
  known: Acquaintance | null = null;
  /** Its new disk, until it is a member. */
  waiting: OpenedNode | null = null;
  /** The disk was replaced by an empty one, or damaged: it is out of the cluster for good. */
  isWiped = false;
  isDamaged = false;
  /** The snapshots that it sends are altered, with matching checksums. */
  isRotten = false;
  /** What it says of its disk, MiB; 0: nothing. */
  freeMib = 0;
  /** What its disk says: it enforced authentication when it last ran. */
  wasAuthEnabled = false;
  /** Why it did not start, '' when it did. */
  refusal = '';

  parts: ReplicaParts | null = null;
  /** What it led and had committed after its last turn. */
  private ledBefore = 0;
  private committedBefore = 0;
  hasEverCommitted = false;

  constructor(readonly nodeId: number) {}

  /** The parts of the replica that it has now. */
  adopt(replica: Replica): ReplicaParts {
    this.replica = replica;
    this.parts = Reflect.get(replica, 'state') as ReplicaParts;
    return this.parts;
  }

  /** The term that it leads now, serving already or not; 0 when it leads none. */
  get ledTerm(): number {
    const { parts } = this;
    if (this.replica === null || parts === null) return 0;
    return parts.raft.role === Role.Leader ? parts.raft.term : 0;
  }

  /**
   * Called after each turn. False: it leads, and committed up to an entry of another term than its
   * own, which Raft forbids even where a majority has that entry (§5.4.2, figure 8).
   */
  isCommitOwn(): boolean {
    const { ledTerm, ledBefore, committedBefore } = this;
    const committed = this.parts?.raft.commitIndex ?? 0;
    this.ledBefore = ledTerm;
    this.committedBefore = committed;
    this.hasEverCommitted ||= committed > 0;
    if (ledTerm === 0 || ledTerm !== ledBefore || committed === committedBefore) return true;
    const entry = this.parts?.raft.entryAt(committed);
    return entry === undefined || entry.term === ledTerm;
  }

  get isRuined(): boolean {
    return this.isWiped || this.isDamaged;
  }
}

export interface SimClusterOptions {
  readonly nodes?: number;
  /** A node's way to the other shards, for one of its lives. */
  readonly shardLinks?: (node: SimNode) => ReplicaOptions['shardLinks'];
  /** Nodes beside those of the bootstrap. */
  readonly spares?: number;
  readonly settings?: Partial<Settings>;
  readonly segmentBytesMax?: number;
  readonly compaction?: CompactionPolicy;
  /** Steps after which a turn pauses an entry; simulated time stands still during a turn. */
  readonly applyStepsMax?: number;
  readonly shrinking?: ReplicaOptions['shrinking'];
  readonly stateBytesMax?: number | undefined;
  /** Bytes after which a chunk of a snapshot is closed. */
  readonly chunkBytes?: number;
  /** Nodes are held at the last release's level until they start again, as in a rolling upgrade. */
  readonly upgrades?: boolean;
  readonly timers?: ReplicaOptions['timers'];
  /**
   * The errors of the wall clocks of node 1, 2 and so on; other nodes have the true time. Without
   * it, nodes have no wall clock to jump by, and revisions count from 1.
   */
  readonly clockErrorsMs?: readonly number[];
  readonly clusterId?: Uint8Array;
  /** The host in the addresses of its nodes. */
  readonly host?: string;
  /** The state that it starts from, as after a restore. */
  readonly origin?: LockMachine;
}

interface OpenedNode extends OpenedSimLog {
  readonly start: FetchedSnapshot | null;
}

export class SimCluster {
  readonly nodes: SimNode[] = [];
  readonly clusterId: Uint8Array;
  readonly network: SimNetwork;
  readonly ledger: Ledger;
  readonly members: SimMembers;
  readonly settings: Settings;
  readonly problems: string[] = [];
  /** Snapshots that came to count, made and fetched, fetches that failed, and failed syncs. */
  readonly counts = { kept: 0, fetched: 0, cut: 0, 'failed syncs': 0 };
  private readonly diskIds = new Map<string, Uint8Array>();
  /** Told of what happens to nodes, for traces. */
  onNote: (text: string) => void = () => undefined;
  /** A node wants the leader to log an audit note. */
  onSubmit: (operation: readonly unknown[]) => void = () => undefined;
  /** A node begins a step of a snapshot's job. */
  onSnapshotStep: (node: SimNode, kind: string) => void = () => undefined;

  constructor(
    readonly world: World,
    private readonly options: SimClusterOptions = {},
  ) {
    this.settings = { ...defaultSettings(), ...options.settings };
    const count = options.nodes ?? 5;
    this.ledger = new Ledger(() => world.nowUs);
    this.clusterId = options.clusterId ?? CLUSTER_ID;
    this.members = new SimMembers(this, this.clusterId);
    this.network = new SimNetwork(world, {
      isWelcome: (from, to) => this.members.isWelcome(this.node(from), this.node(to)),
      voterOf: (nodeId) => this.voterOf(this.node(nodeId)),
      deliver: (message) => this.deliver(message),
    });
    for (let id = 1; id <= count + (options.spares ?? 0); id += 1) this.addNode(id);
    const initialMembers = this.nodes.slice(0, count);
    if (options.origin !== undefined) {
      this.ledger.startAt(options.origin);
      for (const node of initialMembers) writeOrigin(node, options.origin, this.clusterId);
    }
    const opened = initialMembers.map((node) => this.open(node) as OpenedNode);
    const records = initialMembers.map(({ nodeId }, at) => {
      return memberRecord(nodeId, (opened[at] as OpenedNode).diskId, options.host);
    });
    this.ledger.found(records);
    for (const [at, node] of initialMembers.entries()) {
      node.standing = { members: records, membersIndex: 0 };
      this.begin(node, opened[at] as OpenedNode);
    }
  }

  private addNode(id: number): void {
    const node = new SimNode(id);
    node.disk.segmentBytesMax = this.options.segmentBytesMax ?? node.disk.segmentBytesMax;
    node.clockErrorMs = this.options.clockErrorsMs?.[id - 1] ?? 0;
    node.disk.media.onDeviceError = () => this.onDeviceError(node);
    this.nodes.push(node);
  }

  node(nodeId: number): SimNode {
    return this.nodes[nodeId - 1] as SimNode;
  }

  /** The node that serves now, or undefined. */
  serving(): SimNode | undefined {
    return this.nodes.find((node) => node.replica?.isServing === true && !node.isPaused);
  }

  /** Members whose disks are whole. */
  get sound(): SimNode[] {
    return this.nodes.filter((node) => !node.isRuined && this.members.isMember(node));
  }

  /** The node gets another disk, with nothing on it, and waits until it is a member. */
  renew(node: SimNode): void {
    this.crash(node);
    node.disk.media.wipe();
    node.disk.media.clearFaults();
    node.isWiped = false;
    node.isDamaged = false;
    node.wasAuthEnabled = false;
    node.standing = null;
    node.waiting = this.open(node);
    node.diskId = node.waiting?.diskId ?? new Uint8Array(0);
  }

  /** Its new disk is a member's from now on. */
  join(node: SimNode, standing: CommittedMembers): void {
    const { waiting } = node;
    if (waiting === null) return;
    node.waiting = null;
    node.standing = standing;
    this.onNote(`node ${node.nodeId} joins`);
    this.begin(node, waiting);
  }

  /**
   * Starts a node that does not run and is or was a member. It refuses to, and stays down, when its
   * disk is damaged.
   */
  start(node: SimNode): void {
    if (node.replica !== null || node.standing === null) return;
    const opened = this.open(node);
    if (opened !== null) this.begin(node, opened);
  }

  /** What others hear of its level: nothing while it does not run. */
  private announcedBy({ replica, featureLevel }: SimNode): number {
    return replica === null ? 0 : featureLevel;
  }

  private begin(node: SimNode, opened: OpenedNode): void {
    node.life += 1;
    const isOld = this.options.upgrades === true && node.life === 1 && node.waiting === null;
    node.featureLevel = isOld ? FEATURE_LEVEL_FLOOR : FEATURE_LEVEL_MAX;
    node.diskId = opened.diskId;
    this.run(node, opened);
  }

  /** The node ends at once, at whatever it is doing: its process alone, or the power is gone. */
  crash(node: SimNode, isPowerLost = this.world.chance(0.5)): void {
    if (node.replica === null) return;
    node.log?.crash();
    node.snapshots?.crash();
    if (isPowerLost) node.disk.media.losePower(this.world.prng);
    node.log = null;
    node.snapshots = null;
    node.snapshotSender = null;
    node.replica = null;
    node.isPaused = false;
    node.inbox.length = 0;
  }

  /** Stops a node's process; what comes to it waits. */
  pause(node: SimNode): void {
    if (node.replica !== null) node.isPaused = true;
  }

  /** Like a pause, but the node is working through ready sockets, so it can send heartbeats. */
  keepBusy(node: SimNode): void {
    this.pause(node);
    const work = (): void => {
      if (!node.isPaused) return;
      node.replica?.onSocketWork();
      this.world.after(TICK_MS * US_PER_MS, work);
    };
    work();
  }

  /** Lets it go on: it sees all that has waited at once. */
  resume(node: SimNode): void {
    if (!node.isPaused) return;
    node.isPaused = false;
    for (const handle of node.inbox.splice(0)) handle();
  }

  /** Carries out `handle` in this life of the node, as soon as the node is not paused. */
  whenAwake(node: SimNode, handle: () => void): void {
    if (node.replica === null) return;
    if (node.isPaused) node.inbox.push(handle);
    else handle();
  }

  /** Forgets what the simulated disks hold. */
  close(): void {
    for (const node of this.nodes) node.disk.media.forget();
  }

  /** I10: a node whose device refused a write or a sync ends; a paused one when it goes on. */
  private onDeviceError(node: SimNode): void {
    const { life } = node;
    this.counts['failed syncs'] += 1;
    // Deferred, because the node is still inside the failed call. openDisk handles errors at start.
    this.world.after(0, () => {
      // A paused node sees the error among its queued events when it resumes, and then stops.
      this.whenAwake(node, () => {
        this.world.after(0, () => {
          if (node.life !== life || node.replica === null || node.isPaused) return;
          this.problems.push(`I10: node ${node.nodeId} goes on after a write of it has failed`);
        });
      });
    });
  }

  private open(node: SimNode): OpenedNode | null {
    const { media } = node.disk;
    const { deviceErrors } = media;
    node.refusal = '';
    try {
      const opened = this.openDisk(node);
      if (media.deviceErrors > deviceErrors) {
        this.problems.push(`I10: node ${node.nodeId} starts though a write of it has failed`);
      }
      return opened;
    } catch (error) {
      // Its process has ended at once.
      if (error instanceof DeviceError || error instanceof FailedWrite) return null;
      if (error instanceof PowerCut) return null;
      if (!(error instanceof LogError)) throw error;
      node.refusal = error.message;
      if (!node.isDamaged) {
        this.problems.push(`storage: node ${node.nodeId} refused a sound disk: ${error.message}`);
      }
      return null;
    }
  }

  /** In the order of server/start-node.ts: snapshots, log, then the state that both give. */
  private openDisk(node: SimNode): OpenedNode {
    const { world } = this;
    const { directory } = node.disk;
    const note = (text: string): void => this.onNote(`node ${node.nodeId}: ${text}`);
    const snapshot = openSnapshots(directory, note);
    node.chosenSnapshot = snapshot?.index ?? 0;
    const opened = openSimLog(world, node.disk, node.nodeId, snapshot);
    const { firstIndex } = opened.state;
    const from = { dataDirectory: directory, snapshot, firstIndex, hashSeeds: this.drawSeeds() };
    const start = restoreStart(from, { info: () => undefined }, () => 0);
    node.startedFrom = start?.index ?? 0;
    return { ...opened, diskId: this.diskNamed(opened.diskId), start };
  }

  /** The product gives each new disk a random id; here they are numbered, for determinism. */
  private diskNamed(drawn: Uint8Array): Uint8Array {
    const name = Buffer.from(drawn).toString('hex');
    const known = this.diskIds.get(name);
    if (known !== undefined) return known;
    const diskId = new Uint8Array(16).fill(this.diskIds.size + 1);
    this.diskIds.set(name, diskId);
    return diskId;
  }

  private drawSeeds(): Uint32Array {
    return Uint32Array.of(this.world.prng.nextU32(), this.world.prng.nextU32());
  }

  private run(node: SimNode, opened: OpenedNode): void {
    const { world } = this;
    const { life } = node;
    const { log, state: logState, start } = opened;
    const isAlive = (): boolean => node.life === life && node.replica !== null;
    let isTurnRequested = false;
    const runTurn = (): void => {
      if (!isAlive()) return;
      this.whenAwake(node, () => {
        isTurnRequested = false;
        node.replica?.turn();
        this.problems.push(...this.members.faultsIn(node));
        if (!node.isCommitOwn()) {
          this.problems.push(`raft: node ${node.nodeId} committed another's term by counting`);
        }
      });
    };
    const soon = (): void => {
      if (isTurnRequested) return;
      isTurnRequested = true;
      world.after(TURN_COST_US, runTurn);
    };
    const snapshots = this.openSnapshots(node, log, isAlive, start);
    const standing = node.standing as CommittedMembers;
    node.known = acquaintanceOf(standing);
    const { known } = node;
    const replica = new Replica({
      shard: 0,
      nodeId: node.nodeId,
      clusterId: this.clusterId,
      diskId: node.diskId,
      ...standing,
      onMembers: (newest) => known.change(newest),
      settings: this.settings,
      featureLevel: node.featureLevel,
      onFeatureLevel: (level) => {
        // Every fourth start has the tail turned off.
        if (level >= FEATURE_LEVEL_TAIL && (node.nodeId + life) % 4 !== 0) log.useTail();
      },
      seed: world.prng.nextU32(),
      timers: this.options.timers,
      log: this.listened(node, log),
      logState,
      snapshots,
      compaction: this.options.compaction ?? DEFAULT_POLICY,
      shrinking: this.options.shrinking,
      applyStepsMax: this.options.applyStepsMax ?? Number.POSITIVE_INFINITY,
      usesRuns: node.nodeId % 3 !== 0,
      stateBytesMax: this.options.stateBytesMax,
      start,
      ...this.portsOf(node),
      turn: { soon, after: (us) => world.after(us, () => isAlive() && soon()) },
    });
    const parts = node.adopt(replica);
    node.log = log;
    node.snapshots = snapshots;
    log.events = {
      onDurable: (id) => this.whenAwake(node, () => replica.onDurable(id)),
      onRead: (id, entries) => this.whenAwake(node, () => replica.onRead(id, entries)),
    };
    log.owner = {
      onFatal: (reason) => {
        this.onNote(`node ${node.nodeId} ends: ${reason}`);
        this.crash(node);
      },
      onStored: (from, to) => this.noteStored(node, from, to),
    };
    // What a write that ended badly left behind is seen now.
    this.noteStored(node, logState.firstIndex, logState.lastIndex);
    if (start !== null) this.ledger.checkSnapshot(node.nodeId, start.machine);
    this.attach(node, parts, parts.machine);
    this.tick(node, isAlive);
  }

  private portsOf(node: SimNode) {
    const { world } = this;
    return {
      peers: {
        send: (message) => {
          this.checkVote(node, message);
          this.checkAcknowledgement(node, message);
          this.network.send(message);
        },
        levelOf: (nodeId) => this.announcedBy(this.node(nodeId)),
        reaches: (nodeId) => !this.network.isCut(node.nodeId, nodeId),
        flush: () => undefined,
      },
      clock: { nowUs: () => world.nowUs * node.clockRate },
      ...(this.options.clockErrorsMs && {
        unixMs: () => trueUnixMs(world.nowUs) + node.clockErrorMs,
      }),
      entropy: { fill16: (target, offset) => this.fillRandom(target, offset) },
      freeMib: () => node.freeMib,
      losses: simLosses(node.disk.media, node.disk.directory),
      shardLinks: this.options.shardLinks?.(node),
      security: simSecurity(
        world,
        node.wasAuthEnabled,
        (operation) => this.onSubmit(operation),
        () => node.replica,
      ),
      onAccess: () => {
        node.wasAuthEnabled = node.replica?.access.isAuthEnabled ?? node.wasAuthEnabled;
      },
    } satisfies Partial<ReplicaOptions>;
  }

  private attach(node: SimNode, { raft }: ReplicaParts, machine: LockMachine): void {
    // Entries that have left memory are applied as the log has them.
    this.ledger.attach(node.nodeId, machine, (index) => {
      return raft.entryAt(index) ?? node.disk.storedEntry(index);
    });
  }

  private openSnapshots(
    node: SimNode,
    log: SimLog,
    isAlive: () => boolean,
    start: FetchedSnapshot | null,
  ): SimSnapshots {
    const { world, settings } = this;
    const { disk, nodeId } = node;
    const nowMs = (): number => world.nowUs * SENDER_MS_PER_US;
    const snapshotSender = new SimSnapshotSender(disk.directory, start?.index ?? 0, nowMs);
    snapshotSender.isRotten = () => node.isRotten;
    node.snapshotSender = snapshotSender;
    return new SimSnapshots({
      world,
      disk,
      log,
      clusterId: this.clusterId,
      settings,
      hashSeeds: this.drawSeeds(),
      chunkBytes: this.options.chunkBytes ?? SNAPSHOT_CHUNK_BYTES,
      snapshotSender,
      events: this.snapshotEvents(node),
      ask: (to, frame, onAnswer) => this.ask(node, to, frame, onAnswer),
      isAlive,
      whenAwake: (handle) => this.whenAwake(node, handle),
      onFatal: (reason) => {
        this.onNote(`node ${nodeId} ends: ${reason}`);
        this.crash(node);
      },
      onProblem: (text) => {
        if (!node.isRuined) this.problems.push(`snapshots: node ${nodeId} ${text}`);
      },
      onStep: (kind) => this.onSnapshotStep(node, kind),
    });
  }

  private snapshotEvents(node: SimNode): SnapshotEvents {
    return {
      onDraft: (draft) => node.replica?.onDraft(draft),
      onKept: (index, firstIndex) => {
        this.counts.kept += 1;
        node.replica?.onKept(index, firstIndex);
      },
      onDiscarded: () => node.replica?.onDiscarded(),
      onFetched: (snapshot) => {
        if (snapshot !== null) {
          this.counts.fetched += 1;
          this.ledger.checkSnapshot(node.nodeId, snapshot.machine);
          this.attach(node, node.parts as ReplicaParts, snapshot.machine);
        } else this.counts.cut += 1;
        node.replica?.onFetched(snapshot);
        if (snapshot !== null) this.onSnapshotStep(node, 'installed');
      },
    };
  }

  /** A frame of a fetch to another node, and its answer back. */
  private ask(
    from: SimNode,
    to: number,
    frame: Uint8Array,
    onAnswer: (frame: Uint8Array) => void,
  ): void {
    const { network } = this;
    const { life } = from;
    const asked = this.node(to);
    network.carry(from.nodeId, to, frame, (question) => {
      this.whenAwake(asked, () => {
        const answer = asked.snapshotSender?.answer(asked.disk.media, question) ?? null;
        if (answer === null) return;
        network.carry(to, from.nodeId, answer, (bytes) => {
          if (from.life === life) this.whenAwake(from, () => onAnswer(bytes));
        });
      });
    });
  }

  private tick(node: SimNode, isAlive: () => boolean): void {
    if (!isAlive()) return;
    const replica = node.isPaused ? null : node.replica;
    replica?.runTimers();
    replica?.turn();
    // A node's timer follows its own clock.
    this.world.after((TICK_MS * US_PER_MS) / node.clockRate, () => this.tick(node, isAlive));
  }

  /** The log, with an ear for what is handed to it. */
  private listened(node: SimNode, log: SimLog) {
    return {
      append: (order: Parameters<SimLog['append']>[0]) => {
        this.ledger.noteMade(node.nodeId, order.entries);
        log.append(order);
      },
      read: log.read.bind(log),
      close: log.close.bind(log),
    };
  }

  private noteStored(node: SimNode, from: number, to: number): void {
    if (node.isWiped) return; // another disk than the one that may be counted
    const diskBit = this.ledger.diskBit(node.diskId);
    for (let index = from; index <= to; index += 1) {
      const term = node.disk.storedTerm(index);
      if (term > 0) this.ledger.noteStored(diskBit, index, term);
    }
  }

  /** I10: an acknowledgement that leaves is of an entry on this disk, or in a snapshot on it. */
  private checkAcknowledgement(node: SimNode, { kind, index, reject, term }: Message): void {
    const raft = node.parts?.raft;
    if (kind !== MessageKind.AppendReply || reject || node.isWiped || raft === undefined) return;
    // Of an earlier term: it was there, and what a later leader sent has cut it in the same write.
    if (term < raft.term) return;
    if (index <= raft.baseIndex || node.disk.storedTerm(index) > 0) return;
    this.problems.push(`I10: node ${node.nodeId} acknowledges ${index}, which is not on its disk`);
  }

  /** Raft §5.2: a vote that leaves is on the voter's disk. */
  private checkVote(node: SimNode, { kind, to, term, reject }: Message): void {
    if (kind !== MessageKind.VoteReply || reject) return;
    const { media, directory } = node.disk;
    const record = media.environments.get(`${directory}/state`)?.values.get(0);
    const state = record === undefined ? 'is not there' : decodeState(record);
    if (typeof state !== 'string') {
      if (state.term > term || (state.term === term && state.votedFor === to)) return;
    }
    this.problems.push(`votes: node ${node.nodeId}'s vote for ${to} in ${term} is not on its disk`);
  }

  /** Identifies a voter by node and disk; '' for a disk that no peer admits. */
  private voterOf(node: SimNode): string {
    return node.isWiped ? '' : `${node.nodeId} ${this.ledger.diskBit(node.diskId)}`;
  }

  private deliver(message: Message): void {
    const node = this.node(message.to);
    this.whenAwake(node, () => node.replica?.onMessage(message));
  }

  private fillRandom(target: Uint8Array, offset: number): void {
    for (let i = 0; i < 16; i += 1) target[offset + i] = this.world.prng.below(256);
  }
}
