/** Runs the scripts in `tail/` on the real files of one log, and prints its writes in order. */
import fs from 'node:fs';
import path from 'node:path';
import { Environment } from '../../src/storage/log/environment.js';
import { LogError } from '../../src/storage/log/log-error.js';
import { unpackEntries } from '../../src/storage/log/protocol.js';
import { BLOCK_BYTES, decodeFrame, SECTOR_BYTES } from '../../src/storage/tail/frames.js';
import { TailFile, tailPath } from '../../src/storage/tail/tail-file.js';
import { makeEntry } from '../conformance/log-driver.js';
import { type LocalLog, openLocal } from '../unit/storage/log/local-log.js';
import type { Interpreter } from './script.js';

/** In a sector, the lowest byte of its lap. */
const LAP_OFFSET = 11;
/** What `damage` fills a sector with. */
const GARBAGE = 0xee;

class Interrupted extends Error {}

const list = (items: readonly unknown[]): string => items.join(' ') || 'nothing';

/** The lap of each sector, a block to a word. */
function draw(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += SECTOR_BYTES) {
    if (at > 0 && at % BLOCK_BYTES === 0) text += ' ';
    text += bytes[at + LAP_OFFSET] === GARBAGE ? 'x' : bytes[at + LAP_OFFSET];
  }
  return text;
}

export class TailScript implements Interpreter {
  private directory = '';
  private log: LocalLog | null = null;
  private output: string[] = [];
  /** The tail as the disk has it. The real file stands for the page cache. */
  private disk: Buffer = Buffer.alloc(0);
  /** If the next write to the tail fails: a `+` for each sector that still reaches the disk. */
  private failure: string | null = null;

  constructor(private readonly root: string) {}

  run(line: string): string[] {
    this.output = [];
    const isQuiet = line.startsWith('quietly ');
    const [command = '', ...words] = line.split(' ').slice(Number(isQuiet));
    const restore = this.observeWrites();
    try {
      this.execute(command, words);
    } catch (error) {
      if (error instanceof LogError) {
        this.output.push(`${error.code}: ${/: (.*?)\. Leave/.exec(error.message)?.[1]}`);
      } else if (error instanceof Interrupted) {
        this.output.push('the write does not finish, and the node ends');
        this.kill();
      } else throw error;
    } finally {
      restore();
    }
    return isQuiet ? [] : this.output;
  }

  private get file(): string {
    return tailPath(path.join(this.directory, 'log'));
  }

  private execute(command: string, words: readonly string[]): void {
    if (command === 'create') this.create(Number(words[0]));
    else if (command === 'append') this.append(words);
    else if (command === 'truncate') this.log!.append({ truncateFrom: Number(words[0]) });
    else if (command === 'interrupt') this.failure = words.join('');
    else if (command === 'kill') this.kill();
    else if (command === 'power-cut') this.cutPower();
    else if (command === 'damage') this.damage(words.join(''));
    else if (command === 'stop') this.stop();
    else if (command === 'start') this.start();
    else if (command === 'show') this.show();
    else throw new Error(`no such command: ${command}`);
  }

  private create(blocks: number): void {
    this.kill();
    this.directory = fs.mkdtempSync(path.join(this.root, 'node-'));
    fs.mkdirSync(path.join(this.directory, 'log'));
    this.log = openLocal(this.directory);
    this.log.ask({ kind: 'tail', callId: 1, blocks });
    this.disk = fs.readFileSync(this.file);
  }

  private append(words: readonly string[]): void {
    const option = (name: string, otherwise: number): number =>
      Number(words.find((word) => word.startsWith(`${name}=`))?.split('=')[1] ?? otherwise);
    const indexes = words.filter((word) => !word.includes('=')).map(Number);
    const entries = indexes.map((index) =>
      makeEntry(index, option('term', 1), option('bytes', 100)),
    );
    this.log!.append({ entries });
    this.output.push(`acknowledged: ${list(indexes)}`);
  }

  private kill(): void {
    this.log?.abandon();
    this.log = null;
  }

  private cutPower(): void {
    this.kill();
    fs.writeFileSync(this.file, this.disk);
  }

  private damage(sectors: string): void {
    for (const [at, mark] of [...sectors].entries()) {
      if (mark === 'x') this.disk.fill(GARBAGE, at * SECTOR_BYTES, (at + 1) * SECTOR_BYTES);
    }
    this.cutPower();
  }

  private stop(): void {
    this.log!.ask({ kind: 'close' });
    this.log = null;
  }

  private start(): void {
    this.log = openLocal(this.directory);
    this.log.ask({ kind: 'tail', callId: 1, blocks: this.disk.length / BLOCK_BYTES });
    const entries = unpackEntries(this.log.found.tail);
    const names = entries.map(({ index, term }) => (term === 1 ? index : `${index}(term ${term})`));
    this.output.push(`started with: ${list(names)}`);
  }

  private show(): void {
    const cache = fs.readFileSync(this.file);
    if (!cache.equals(this.disk)) this.output.push(`cache ${draw(cache)}`);
    this.output.push(`disk  ${draw(this.disk)}`);
  }

  /** Returns the function that ends the observation. */
  private observeWrites(): () => void {
    const { write } = TailFile.prototype;
    const { commit } = Environment.prototype;
    const { output } = this;
    const onFrame = this.onFrame.bind(this);
    TailFile.prototype.write = function (block, bytes) {
      write.call(this, block, bytes);
      onFrame(block, this.frame.subarray(0, bytes));
    };
    Environment.prototype.commit = function (work) {
      commit.call(this, work);
      if (path.basename(this.directory) === 'state') return;
      output.push(`LMDB commits, and has: ${list(this.keys())}`);
    };
    return () => {
      TailFile.prototype.write = write;
      Environment.prototype.commit = commit;
    };
  }

  private onFrame(block: number, frame: Uint8Array): void {
    const { first, values } = decodeFrame(frame)!;
    const indexes = list(values.map((_, at) => first + at));
    this.output.push(`frame of lap ${frame[LAP_OFFSET]} at block ${block}: ${indexes}`);
    const { failure } = this;
    this.failure = null;
    for (let at = 0; at < frame.length; at += SECTOR_BYTES) {
      if (failure !== null && failure[at / SECTOR_BYTES] !== '+') continue;
      this.disk.set(frame.subarray(at, at + SECTOR_BYTES), block * BLOCK_BYTES + at);
    }
    if (failure !== null) throw new Interrupted();
  }
}
