/** An operator who keeps moving groups of names between two shards, with `holdfast shard move`. */
import { Prng } from '../../src/collections/prng.js';
import type { Sharded } from '../cluster/shards/sharded.js';
import { pause } from './asker.js';
import { failureOf } from './command.js';
import { GROUPS, prefixOf } from './lock-names.js';
import { SHARD_NAMES } from './site.js';

const PACE_MS = 2_000;
/** A move that fails this often in a row is stuck, because every fault ends within seconds. */
const ATTEMPTS_MAX = 30;

export class ShardMover {
  /** Completed moves. */
  moves = 0;
  /** Rejects if a move is stuck. */
  readonly done: Promise<void>;
  private readonly owners = Array.from({ length: GROUPS }, () => 0);
  private readonly prng: Prng;
  private isStopping = false;
  private isGivenUp = false;

  constructor(
    private readonly sharded: Sharded,
    seed: number,
    private readonly say: (line: string) => void,
  ) {
    this.prng = new Prng(seed);
    this.done = this.run();
  }

  /** Resolves when the move that is under way is complete. */
  stop(): Promise<void> {
    this.isStopping = true;
    return this.done;
  }

  giveUp(): void {
    this.isStopping = true;
    this.isGivenUp = true;
  }

  private async run(): Promise<void> {
    while (!this.isStopping) {
      const group = this.prng.below(GROUPS);
      const owner = 1 - this.owners[group]!;
      await this.move(prefixOf(group), SHARD_NAMES[owner]!);
      this.owners[group] = owner;
      await pause(this.prng.below(PACE_MS));
    }
  }

  /** The manual's remedy for an interrupted move is to run it again. */
  private async move(prefix: string, to: string): Promise<void> {
    const { main, flags } = this.sharded;
    const words = ['shard', 'move', prefix, '--to', to, '--endpoints', main.endpointList, ...flags];
    for (let attempt = 1; !this.isGivenUp; attempt += 1) {
      const failure = await failureOf(words);
      if (failure === null) {
        this.moves += 1;
        return;
      }
      const why = `moving ${prefix} to ${to} failed: ${failure.split('\n').at(-1)}`;
      if (attempt === ATTEMPTS_MAX) throw new Error(why);
      this.say(`    ${why}`);
      await pause(PACE_MS);
    }
  }
}
