/**
 * An unprotected counter file and its journal. Read, change and write each yield to the event loop,
 * so two concurrent workers, even in one process, lose an update or break the token order.
 */
import { appendFile, readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';

/** What stands in the counter's file: how often it was written, and the last writer's token. */
export interface CounterState {
  readonly count: number;
  readonly token: number;
}

export class CounterFile {
  private readonly file: string;
  private readonly journal: string;

  /** @param directory an existing directory; every worker names the same one */
  constructor(directory: string) {
    this.file = path.join(directory, 'counter');
    this.journal = path.join(directory, 'journal');
  }

  /** Makes both files, with a count of 0. */
  async create(): Promise<void> {
    await writeFile(this.file, '0 0\n');
    await writeFile(this.journal, '');
  }

  async read(): Promise<CounterState> {
    return stateOf(await readFile(this.file, 'utf8'));
  }

  async write(state: CounterState): Promise<void> {
    const line = `${state.count} ${state.token}\n`;
    await writeFile(this.file, line);
    await appendFile(this.journal, line);
  }

  /** Every state that was written, in the order of the writes. */
  async history(): Promise<CounterState[]> {
    const lines = (await readFile(this.journal, 'utf8')).split('\n');
    return lines.filter((line) => line !== '').map(stateOf);
  }
}

function stateOf(line: string): CounterState {
  const [count, token] = line.split(' ').map(Number);
  if (count === undefined || token === undefined || !Number.isSafeInteger(count + token)) {
    throw new Error(`the counter's line is ${JSON.stringify(line)}, wanted two numbers`);
  }
  return { count, token };
}
