/**
 * Runs one `holdfast shard` command as a process of its own, and interrupts it at a step. A step is
 * a change that it sends, or the reads that follow one.
 */
import { HoldfastError } from '../../../src/client/errors.js';
import { type ShardSet, withShards } from '../../../src/ops/shards/shard-set.js';
import { OptionError } from '../../../src/ops/terminal/option-error.js';
import { Commands } from '../../../src/schema/commands.js';
import { FRAME_HEADER_BYTES, FrameReader, frameBytesAt } from '../../../src/wire/client/frame.js';
import type { Dial } from '../../../src/wire/client/transport.js';
import type { SimSocket } from '../client/network.js';
import { pick } from '../client/plan.js';
import type { SimProcess } from '../client/process.js';
import { DEADLINE_MS } from './plan.js';
import type { ShardsScene } from './scene.js';

const FOR_EVER_US = 1e12;
/** What becomes of the request at which the command is killed. A stalled command goes on later. */
const FATES = ['unsent', 'sent', 'late', 'stalled'] as const;
type Fate = (typeof FATES)[number];
const ROWS = new Map(Object.values(Commands).map((row) => [row.number as number, row]));

/** Interrupts a command at a step, after it has passed it `skips` times. */
export interface Aim {
  readonly step: string;
  readonly fate: Fate;
  readonly skips?: number;
}

export class ShardCommand {
  private readonly process: SimProcess;
  private readonly sockets: SimSocket[] = [];
  private readonly steps: string[] = [];
  /** The chance of an interruption at each step. */
  private readonly risk: number;
  private lastChange = 'start';
  private isKilled = false;
  private leave: (result: string) => void = () => undefined;

  constructor(
    private readonly scene: ShardsScene,
    private readonly line: string,
    private readonly aim?: Aim,
  ) {
    const isAtRisk = scene.plan.hasFaults && scene.isWorkloadOn && aim === undefined;
    this.risk = isAtRisk ? pick(scene.world, [0, 0.05, 0.15]) : 0;
    this.process = scene.newProcess();
  }

  /** Resolves with `done`, `interrupted`, or the message of its error. */
  run(
    seeds: readonly (readonly string[])[],
    work: (set: ShardSet) => Promise<unknown>,
  ): Promise<string> {
    const { scene, line, process: clock } = this;
    const dial = this.dialAs(scene.operatorToken);
    const tokens = line === 'rejoin' ? [...scene.restoreTokens.values()] : [];
    const joinDials = tokens.map((token) => this.dialAs(token));
    const operator = {
      clock,
      dial,
      joinDials,
      deadlineMs: DEADLINE_MS,
      actor: 'operator',
      reason: line,
    };
    scene.note(`p${clock.id} shard ${line}`);
    scene.commandsRunning += 1;
    return new Promise((resolve) => {
      this.leave = resolve;
      void withShards(operator, seeds, work)
        .then(() => 'done', refusalOf)
        .then((result) => {
          if (this.isKilled) return;
          scene.commandsRunning -= 1;
          scene.note(`p${clock.id} shard ${line}: ${result}`);
          if (result === 'done') scene.count(`shard ${line.split(' ')[0]}`);
          resolve(result);
        });
    });
  }

  private readonly dialAs =
    (token: string): Dial =>
    (endpoint, events) => {
      const socket = this.scene.dialAs(this.process, token)(endpoint, events);
      this.sockets.push(socket);
      const write = (bytes: Uint8Array): boolean => {
        const hasRoom = this.write(socket, bytes);
        if (this.steps.at(-1)?.startsWith('at ')) {
          this.scene.lastLateChangeUs = Math.max(this.scene.lastLateChangeUs, socket.lastRequestUs);
        }
        return hasRoom;
      };
      return { write, close: () => socket.close() };
    };

  private write(socket: SimSocket, bytes: Uint8Array): boolean {
    const { scene, process } = this;
    if (this.isKilled) return true;
    const step = this.stepOf(bytes);
    if (step === undefined || !process.isRunning) return socket.write(bytes);
    const kind = `${this.line.split(' ')[0]} killed ${step}`;
    // A step at which no command was killed shows in the report with a count of 0.
    scene.faultCounts.set(kind, scene.faultCounts.get(kind) ?? 0);
    const fate = this.fateAt(step);
    this.steps.push(step);
    if (fate === undefined) return socket.write(bytes);
    this.leave('interrupted');
    if (fate === 'stalled') {
      scene.fault('stalled command', `p${process.id} ${step}`);
      process.stopFor('suspend', scene.world.between(100_000, 2_500_000));
      return socket.write(bytes);
    }
    scene.fault(kind, `p${process.id}, ${fate}`);
    if (fate === 'late') socket.strand();
    if (fate !== 'unsent') socket.write(bytes);
    this.isKilled = true;
    scene.commandsRunning -= 1;
    process.stopFor('pause', FOR_EVER_US);
    for (const each of this.sockets) each.close();
    return true;
  }

  /** Undefined if the frame belongs to the step before. */
  private stepOf(bytes: Uint8Array): string | undefined {
    const reader = new FrameReader();
    reader.open(bytes, FRAME_HEADER_BYTES, frameBytesAt(bytes, 0, bytes.length));
    while (reader.next()) {
      const row = ROWS.get(reader.command);
      if (row?.isLogged !== true) continue;
      this.lastChange = row.name;
      return `at ${row.name}`;
    }
    const step = `after ${this.lastChange}`;
    return step === this.steps.at(-1) ? undefined : step;
  }

  private fateAt(step: string): Fate | undefined {
    const { aim, scene } = this;
    const passes = this.steps.filter((each) => each === step).length;
    if (aim?.step === step && passes === (aim.skips ?? 0)) return aim.fate;
    return scene.isWorkloadOn && scene.world.chance(this.risk)
      ? pick(scene.world, FATES)
      : undefined;
  }
}

/** Any other error is a bug, and ends the run. */
function refusalOf(error: unknown): string {
  if (error instanceof HoldfastError || error instanceof OptionError) return error.message;
  throw error;
}
