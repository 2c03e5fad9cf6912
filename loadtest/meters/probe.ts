/**
 * Records the machine's stalls and speed beside a round. The probe is a process of its own, and
 * knows nothing of the nodes or of the result.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { compiledFile } from '../../test/repo/paths.js';

export interface ProbeReading {
  /** The sum and the longest of the times, of 20 ms or more, in which the machine stood still. */
  readonly stalled_ms: number;
  readonly longest_stall_ms: number;
  /** The share of the cores' time that the host of a virtual machine gave to others. */
  readonly stolen_percent: number;
  /** The median speed of one core. */
  readonly crc32_mib_per_second: number;
}

export class Probe {
  /** Null until `during` has ended. */
  reading: ProbeReading | null = null;
  private readonly exited: Promise<unknown[]>;
  /** Answers carry no ids, so each question waits for the answer to the one before. */
  private lastAnswer: Promise<unknown> = Promise.resolve();

  private constructor(readonly child: ChildProcess) {
    this.exited = once(child, 'exit').then(() => []);
  }

  /** Start it before the warm-up, because loading Node.js takes CPU time. */
  static async start(): Promise<Probe> {
    const program = compiledFile('loadtest/meters/probe-process.ts');
    const probe = new Probe(fork(program, { execArgv: [], stdio: ['ignore', 2, 2, 'ipc'] }));
    await probe.answer();
    return probe;
  }

  /** Reads what the machine does during `work`, even if that fails. Then the probe ends. */
  async during(work: () => Promise<void>): Promise<void> {
    try {
      await this.ask('begin');
      await work().finally(async () => {
        this.reading = await this.read();
      });
    } finally {
      this.child.kill();
    }
  }

  /** What the machine has done so far in `during`, or before that since the probe's start. */
  async read(): Promise<ProbeReading> {
    try {
      return (await this.ask('read')) as ProbeReading;
    } catch (error) {
      // The end of `during` has ended the process, perhaps after this question.
      if (this.reading === null) throw error;
      return this.reading;
    }
  }

  private ask(question: 'begin' | 'read'): Promise<unknown> {
    this.lastAnswer = this.lastAnswer.then(() => {
      // A write fails only if the process has ended, and answer() reports that.
      this.child.send(question, () => undefined);
      return this.answer();
    });
    return this.lastAnswer;
  }

  private async answer(): Promise<unknown> {
    const [message] = await Promise.race([once(this.child, 'message'), this.exited]);
    if (message === undefined) throw new Error('the probe of the machine has ended');
    return message;
  }
}
