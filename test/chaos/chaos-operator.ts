/**
 * An operator that force-releases leases and records its requests. The audit stream must show
 * exactly these forced releases.
 */
import { Prng } from '../../src/collections/prng.js';
import { CommandKind } from '../../src/schema/commands.js';
import { OutcomeCode } from '../../src/schema/errors.js';
import { finalAnswer, type History } from '../sim/history.js';
import { pause } from './asker.js';
import { Caller, type CallerOptions } from './caller.js';
import { drawLock } from './lock-names.js';

const PACE_MS = 600;
const SAID = ['ops', 'it hangs'] as const;

export class ChaosOperator {
  readonly caller: Caller;
  private readonly prng: Prng;
  private readonly loop: Promise<void>;
  private isStopping = false;

  constructor(history: History, options: CallerOptions) {
    this.prng = new Prng(options.seed);
    this.caller = new Caller('operator', history, options);
    this.loop = this.run();
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    await this.loop;
    await this.caller.stop();
  }

  private async run(): Promise<void> {
    while (!this.isStopping) {
      await pause(PACE_MS / 2 + this.prng.below(PACE_MS));
      if (!this.isStopping) await this.force(drawLock(this.prng));
    }
  }

  private async force(lock: string): Promise<void> {
    const { caller } = this;
    let token = 0;
    if (this.prng.below(4) > 0) {
      const look = caller.question(CommandKind.Get, [lock], { lock });
      const { code } = await caller.ask(look);
      if (code === OutcomeCode.Ok) token = finalAnswer(look.operation)?.token ?? 0;
      if (token === 0) return;
    }
    const fields = [lock, null, token === 0 ? null : token, ...SAID];
    await caller.call(CommandKind.ForceRelease, fields, { lock, aboutToken: token });
  }
}
