/** Runs Raft scripts, in which messages, disks and time advance on command. See README.md. */
import { type Effects, Role } from '../../src/core/raft/effects.js';
import { type Message, MessageKind } from '../../src/core/raft/message.js';
import { Raft } from '../../src/core/raft/raft.js';
import { ELECTION_TICKS_MIN } from '../../src/limits.js';
import { Cluster, type Observer, type TestNode } from '../paper/cluster.js';
import {
  formatCommit,
  formatMessage,
  formatRole,
  formatWrite,
  kindOf,
  tableOf,
} from './raft-format.js';
import type { Interpreter } from './script.js';

/** Which messages a command means: `1>2`, `1>*`, `Append`, or several of them; all by default. */
function filterOf(args: readonly string[]): (message: Message) => boolean {
  const links = args.filter((word) => word.includes('>'));
  const kinds = args.filter((word) => !word.includes('>'));
  return (message) => {
    const { from, to } = message;
    const names = [`${from}>${to}`, `${from}>*`, `*>${to}`];
    const isLink = links.length === 0 || links.some((link) => names.includes(link));
    return isLink && (kinds.length === 0 || kinds.includes(kindOf(message)));
  };
}

export class RaftScript implements Interpreter {
  private cluster = new Cluster({ voters: 1 });
  private output: string[] = [];
  private readonly roles = new Map<number, string>();
  private readonly commits = new Map<number, number>();

  /** `raftClass` may have a planted bug. */
  constructor(private readonly raftClass: typeof Raft = Raft) {}

  /** Carries out one command and returns its output. */
  run(line: string): string[] {
    this.output = [];
    const args = line.split(' ');
    const isQuiet = args[0] === 'quietly';
    if (isQuiet) args.shift();
    const [name = '', ...rest] = args;
    const command = this.commands[name];
    if (command === undefined) throw new Error(`no such command: ${line}`);
    command(rest);
    return isQuiet ? [] : this.output;
  }

  private readonly commands: Record<string, (args: string[]) => void> = {
    cluster: (args) => this.createCluster(Number(args[0]), Number(args[1] ?? 0)),
    campaign: (args) => this.cluster.campaign(Number(args[0])),
    elect: (args) => this.cluster.elect(Number(args[0])),
    tick: (args) => this.cluster.tick(Number(args[0]), Number(args[1])),
    run: (args) => this.cluster.run(Number(args[0])),
    deliver: (args) => void this.cluster.deliver(filterOf(args)),
    lose: (args) => void this.cluster.drop(filterOf(args)),
    disk: (args) => this.cluster.completeDisk(Number(args[0]), Number(args[1] ?? 1)),
    stabilize: () => this.cluster.stabilize(),
    propose: (args) => this.propose(Number(args[0]), args.slice(1).join(' ')),
    transfer: (args) => this.transfer(Number(args[0]), Number(args[1])),
    read: (args) => this.read(Number(args[0])),
    voters: (args) => this.changeVoters(Number(args[0]), args.slice(1).map(Number)),
    compact: (args) => this.cluster.raft(Number(args[0])).compact(Number(args[1])),
    install: (args) => this.install(Number(args[0]), Number(args[1])),
    isolate: (args) => this.cluster.isolate(Number(args[0])),
    cut: (args) => {
      for (const word of args) this.cut(word);
    },
    heal: () => this.cluster.heal(),
    win: (args) => this.win(args.map(Number)),
    crash: (args) => {
      for (const word of args) this.cluster.crash(Number(word));
    },
    restart: (args) => {
      for (const word of args) this.cluster.restart(Number(word));
    },
    show: () => void this.output.push(...tableOf(this.cluster)),
    flight: () => void this.output.push(...this.cluster.inFlight.map(formatMessage)),
  };

  private createCluster(voters: number, learners: number): void {
    this.roles.clear();
    this.commits.clear();
    const { observer, raftClass } = this;
    this.cluster = new Cluster({ voters, learners, observer, raftClass });
  }

  private cut(link: string): void {
    const [from, to] = link.split('>');
    this.cluster.cut(Number(from), Number(to));
  }

  /** The first of `group` campaigns and only the others hear it; what it then sends is lost. */
  private win(group: readonly number[]): void {
    const { cluster } = this;
    const candidate = group[0] as number;
    const isInside = ({ from, to }: Message): boolean => group.includes(from) && group.includes(to);
    const output = this.output;
    this.output = [];
    for (const id of group) if (id !== candidate) cluster.tick(id, ELECTION_TICKS_MIN);
    cluster.drop();
    // A first campaign may do no more than learn a later term.
    for (let attempts = 0; attempts < 2 && !this.leads(candidate); attempts += 1) {
      cluster.campaign(candidate);
      for (let steps = 0; steps < 10 && !this.leads(candidate); steps += 1) {
        cluster.deliver(isInside);
        for (const id of group) if (!this.leads(candidate)) cluster.completeDisk(id);
      }
    }
    cluster.drop();
    const outcome = this.leads(candidate) ? 'leads' : 'does not win; it is in';
    this.output = [...output, `${candidate} ${outcome} term ${cluster.raft(candidate).term}`];
  }

  private leads(id: number): boolean {
    return this.cluster.raft(id).role === Role.Leader;
  }

  private propose(id: number, text: string): void {
    if (this.cluster.propose(id, text) === 0) this.output.push(`${id} may not propose`);
  }

  private transfer(id: number, target: number): void {
    if (!this.cluster.transfer(id, target)) this.output.push(`${id} cannot begin that`);
  }

  private changeVoters(id: number, voters: readonly number[]): void {
    if (this.cluster.change(id, voters) === 0) this.output.push(`${id} refuses that change`);
  }

  /** On the test's disk, a snapshot is represented by the entries that it covers. */
  private install(id: number, from: number): void {
    const { cluster } = this;
    const covered = cluster.entries(from).slice(0, cluster.raft(from).baseIndex);
    const last = covered.at(-1);
    if (last === undefined) throw new Error(`node ${from} has no snapshot`);
    if (cluster.raft(id).installSnapshot(last.index, last.term, cluster.members)) {
      cluster.node(id).disk.entries.splice(0, Number.POSITIVE_INFINITY, ...covered);
    }
    cluster.turn(id);
  }

  private read(id: number): void {
    const context = this.cluster.read(id);
    this.output.unshift(`${id} asks for read ${context}`);
  }

  private readonly observer: Observer = {
    onTurn: (node, effects) => this.tellTurn(node, effects),
    onDelivered: (_, message) => {
      this.output.push(formatMessage(message));
    },
    onDropped: (message) => {
      // A cut link loses a heartbeat every few ticks: that is no news.
      if (message.kind === MessageKind.Heartbeat) return;
      this.output.push(`${formatMessage(message)} (lost)`);
    },
    onDurable: (node, request) => {
      this.output.push(`  ${node.id} has on disk: ${formatWrite(request)}`);
    },
    onCrashed: (node) => this.tellRole(node),
    onStarted: (node) => {
      this.commits.set(node.id, node.raft?.commitIndex ?? 0);
      if (node.life > 1) this.tellRole(node);
      else this.roles.set(node.id, formatRole(node));
    },
  };

  private tellTurn(node: TestNode, effects: Effects): void {
    this.tellRole(node);
    const before = this.commits.get(node.id) ?? 0;
    if (effects.commitIndex > before) {
      this.output.push(`  ${node.id} ${formatCommit(before, effects.commitIndex)}`);
      this.commits.set(node.id, effects.commitIndex);
    }
    if (effects.snapshotIndex > 0) {
      this.output.push(`  ${node.id} must fetch the snapshot of ${effects.snapshotFrom}`);
    }
    for (const { context, index } of effects.readStates) {
      this.output.push(`  ${node.id} may answer read ${context} at ${index}`);
    }
    for (const context of effects.readsAborted) {
      this.output.push(`  ${node.id} gives up read ${context}`);
    }
  }

  private tellRole(node: TestNode): void {
    const args = formatRole(node);
    if (this.roles.get(node.id) === args) return;
    this.roles.set(node.id, args);
    this.output.push(`  ${node.id} ${args}`);
  }
}
