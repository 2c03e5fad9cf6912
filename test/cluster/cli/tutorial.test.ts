/**
 * Follows docs/guide/tutorial.md: runs its commands in order, and compares what they print with the
 * page. A test cluster stands for `npm start`, and SIGSTOP and SIGCONT for Ctrl-Z and `fg`.
 * Only the full size keeps the page's TTL and waits for it.
 */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { projectFile } from '../../repo/paths.js';
import { isFull } from '../acceptance/size.js';
import { Cluster } from '../harness/cluster.js';
import { TestClock } from '../harness/test-clock.js';
import { waitFor } from '../harness/wait-for.js';

/** Inside the package, so that Node finds it by its own name, as a reader's file does. */
const DIRECTORY = projectFile(`dist-test/tutorial-${process.pid}`);
const PATIENCE_MS = 120_000;

const clock = new TestClock(!isFull);
const TTL_MS = clock.ttlMs(10_000);
const cluster = await Cluster.start({ test: t, nodes: 1, ...clock.clusterOptions });
mkdirSync(DIRECTORY, { recursive: true });
t.teardown(() => rmSync(DIRECTORY, { recursive: true, force: true }));

/** The blocks in one language of a numbered step. */
function blocks(step: number, language: string): string[] {
  const sections = readPage('docs/guide/tutorial.md').split(/^## /m);
  return codeBlocks(sections.find((text) => text.startsWith(`${step}. `)) ?? '')
    .filter((block) => block.language === language)
    .map(({ text }) => text);
}

/** Output without what differs between runs: durations, numbers, the host and the directory. */
function shape(output = ''): string {
  return output
    .replaceAll(DIRECTORY, '…')
    .replace(/ on .* pid /, ' on HOST pid ')
    .replace(/([\d.]+(ms|s|m) ?)*[\d.]+(ms|s|m)\b/g, 'TIME')
    .replace(/\d+/g, 'N');
}

/** A command that the reader has typed in a terminal. */
class Typed {
  output = '';
  private readonly child: ChildProcessWithoutNullStreams;
  private readonly closed: Promise<unknown>;

  constructor(line = '') {
    const main = `'${process.execPath}' '${projectFile('dist/cli/main.js')}'`;
    const node = [process.execPath, ...clock.nodeFlags].map((word) => `'${word}'`).join(' ');
    const command = line.replace(/^node/, node).replace(/^npx holdfast/, main);
    const env = { ...process.env, ...clock.environment, HOLDFAST_ENDPOINTS: cluster.endpointList };
    this.child = spawn('sh', ['-c', `exec ${command}`], { cwd: DIRECTORY, env });
    for (const stream of [this.child.stdout, this.child.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => {
        this.output += text;
      });
    }
    this.closed = once(this.child, 'close');
    t.teardown(() => this.signal('SIGKILL'));
  }

  signal(signal: NodeJS.Signals): void {
    this.child.kill(signal);
  }

  /** Waits until the worker asks for Enter, and returns its token. */
  async token(): Promise<number> {
    const look = () => /got token (\d+).*\n/.exec(this.output);
    return Number((await waitFor('the worker to get the lock', look, PATIENCE_MS))[1]);
  }

  pressEnter(): Promise<string> {
    this.child.stdin.write('\n');
    return this.finished();
  }

  /** Waits for a successful exit, and returns the whole output. */
  async finished(): Promise<string> {
    await this.closed;
    if (this.child.exitCode !== 0) throw new Error(`the command failed: ${this.output}`);
    // `holdfast lock` adds these remarks when it is slow.
    return this.output.replace(/^holdfast: (got \S+ after|waiting for) .*\n/gm, '');
  }
}

t.test('each grant has a larger token', async (t) => {
  const outputs: string[] = [];
  for (const line of blocks(2, 'sh')) outputs.push(await new Typed(line).finished());
  t.strictSame(outputs.map(shape), blocks(2, 'text').map(shape));
  t.ok(Number(outputs[1]) > Number(outputs[0]));
});

t.test('a worker that holds the lock writes', async (t) => {
  const [source = ''] = blocks(3, 'js');
  if (!/127\.0\.0\.1:7401.*ttlMs: 10_000/s.test(source)) throw new Error('the program has changed');
  const program = source
    .replace('127.0.0.1:7401', cluster.endpointList)
    .replace('ttlMs: 10_000', `ttlMs: ${TTL_MS}`);
  writeFileSync(path.join(DIRECTORY, 'worker.mjs'), program);

  const [start, get] = blocks(4, 'sh');
  const [started, held, written] = blocks(4, 'text');
  const worker = new Typed(start);
  await worker.token();
  t.equal(shape(await new Typed(get).finished()), shape(held));
  t.equal(shape(await worker.pressEnter()), shape(`${started}${written}`));
});

t.test('the write of a paused holder is refused', async (t) => {
  const paused = new Typed(blocks(5, 'sh')[0]);
  const oldToken = await paused.token();
  paused.signal('SIGSTOP');
  if (clock.isSkipping) await clock.pass(TTL_MS);

  const next = new Typed(blocks(6, 'sh')[0]);
  const newToken = await next.token();
  t.equal(shape(await next.pressEnter()), shape(blocks(6, 'text').join('')));

  const [resume, show] = blocks(7, 'sh');
  const [refused, mark] = blocks(7, 'text');
  t.equal(resume, 'fg\n');
  paused.signal('SIGCONT');
  const output = await paused.pressEnter();
  t.equal(shape(output), shape(`${blocks(5, 'text')[0]}${refused}`));
  t.match(output, `token ${oldToken} is older than ${newToken}\n`);

  const shown = await new Typed(show).finished();
  t.equal(shape(shown), shape(mark));
  t.match(shown, `below ${newToken} are refused; 1 refused`);
});

t.test('the last step leaves no file behind', async (t) => {
  await new Typed(blocks(8, 'sh')[0]).finished();
  t.strictSame(readdirSync(DIRECTORY), []);
});
