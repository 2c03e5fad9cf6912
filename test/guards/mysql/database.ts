/** A database that is set up as the guide says, and connections through the command-line client. */
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Test } from 'tap';
import { codeBlocks, readPage } from '../../docs/markdown.js';
import { fileAt } from '../../model/older-build.js';
import { type Flavor, type MysqlServer, startMysql } from '../servers/mysql-server.js';

export const SCRIPT = 'src/guards/mysql/marks.sql';
const END = 'end of output';

/** The first code block that contains this text, in the guide's section on MySQL. */
export function example(part: string): string {
  const [, section = ''] = readPage('docs/guide/guard-recipes.md').split('## MySQL and MariaDB\n');
  const block = codeBlocks(section).find(({ text }) => text.includes(part));
  if (block === undefined) throw new Error(`The guide has no example with "${part}".`);
  return block.text;
}

/** Runs a script as root, and returns its rows. Throws at the first error. */
export function runScript(server: MysqlServer, input: string): string {
  return execFileSync(server.client, server.clientFlags, { input, encoding: 'utf8' }).trim();
}

/** Runs the guard's script: today's, or that of an older commit. */
export function install(server: MysqlServer, database = 'app', commit?: string): void {
  const script = commit === undefined ? readPage(SCRIPT) : fileAt(commit, SCRIPT);
  runScript(server, `USE ${database};\n${script}`);
}

/** Starts a server with the database `app`, and an account `app` with the least privileges. */
export async function startDatabase(
  t: Test,
  flavor: Flavor,
  flags: readonly string[] = [],
): Promise<MysqlServer> {
  const server = await startMysql(t, flavor, flags);
  runScript(server, 'CREATE DATABASE app; CREATE USER app');
  install(server);
  const grants = `${example('GRANT')} GRANT SELECT, UPDATE ON accounts TO app;
    GRANT SELECT, INSERT ON operations TO app`;
  runScript(server, `USE app; ${example('CREATE TABLE')} ${grants}`);
  return server;
}

/** One connection. Like a program that swallows errors, it goes on after a failed statement. */
export class Connection {
  private readonly child: ChildProcessWithoutNullStreams;
  private readonly lines: AsyncIterator<string>;

  constructor(server: MysqlServer, user: string, database = 'app') {
    const flags = [...server.clientFlags, `--user=${user}`, `--database=${database}`];
    flags.push('--force', '--unbuffered', '--skip-reconnect');
    // One pipe keeps rows and errors in order.
    this.child = spawn('sh', ['-c', 'exec "$@" 2>&1', 'sh', server.client, ...flags]);
    this.child.stdin.on('error', () => undefined); // send() sees the end of the output.
    this.lines = createInterface({ input: this.child.stdout })[Symbol.asyncIterator]();
  }

  /** Returns the lines that the client prints for these statements. */
  async send(...statements: string[]): Promise<string[]> {
    const all = [...statements, `SELECT '${END}'`];
    this.child.stdin.write(all.map((each) => each.replace(/;?\s*$/, ';\n')).join(''));
    const lines: string[] = [];
    let isEcho = false;
    for (;;) {
      const { value, done } = await this.lines.next();
      if (done || /^ERROR (2006|2013|4031)/.test(value)) return [...lines, 'disconnected'];
      if (value === END) return lines;
      // The client repeats a failed statement between two lines of dashes.
      if (/^-{14}$/.test(value)) isEcho = !isEcho;
      else if (!isEcho && value !== '') lines.push(value);
    }
  }

  /** Returns the values, and the SQLSTATE of each error, separated by spaces. */
  async run(...statements: string[]): Promise<string> {
    const lines = await this.send(...statements);
    return lines
      .flatMap((line) => /^ERROR \d+ \((\w+)\)/.exec(line)?.[1] ?? line.split('\t'))
      .join(' ');
  }

  close(): void {
    this.child.kill('SIGKILL');
  }
}

/** A connection that is closed after the test. */
export function connectTo(
  t: Test,
  server: MysqlServer,
  user: string,
  database?: string,
): Connection {
  const connection = new Connection(server, user, database);
  t.teardown(() => connection.close());
  return connection;
}
