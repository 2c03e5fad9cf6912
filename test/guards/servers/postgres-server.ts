/**
 * A real PostgreSQL in a scratch directory, with fsync off because these tests crash no machine.
 * PostgreSQL refuses to run as root, so under root it runs as the user `postgres`.
 */
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync } from 'node:fs';
import path from 'node:path';
import pg from 'pg';
import { reservePorts } from '../../cluster/harness/ports.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { findProgram } from '../../integration/cluster/programs.js';
import { Daemon, type RunAs, runTool } from './daemon.js';

const DEBIAN = '/usr/lib/postgresql';

export function programOf(name: string): string {
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN).sort().reverse() : [];
  const directories = versions.map((version) => `${DEBIAN}/${version}/bin`);
  return findProgram(name, 'postgresql', directories);
}

export async function userForServer(): Promise<RunAs | undefined> {
  if (process.getuid?.() !== 0) return undefined;
  const idOf = async (flag: string) => Number(await runTool('id', [flag, 'postgres']));
  return { uid: await idOf('-u'), gid: await idOf('-g') };
}

export class PostgresServer {
  readonly name = 'PostgreSQL';
  version = '';

  private constructor(
    readonly port: number,
    private readonly daemon: Daemon,
  ) {}

  /**
   * @param directory an empty scratch directory, which outlives the server.
   * @param more settings such as `wal_level=logical`.
   */
  static async start(directory: string, more: readonly string[] = []): Promise<PostgresServer> {
    const [port = 0] = await reservePorts(1);
    const user = await userForServer();
    const data = path.join(directory, 'data');
    mkdirSync(data);
    if (user !== undefined) {
      chmodSync(path.dirname(directory), 0o711); // so that the other user gets through
      for (const each of [directory, data]) chownSync(each, user.uid, user.gid);
    }
    const found = ['-D', data, '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '-N'];
    await runTool(programOf('initdb'), [...found, '--locale=C', '--no-instructions'], user);
    const server = new PostgresServer(port, new Daemon('postgres', directory));
    const settings = ['fsync=off', 'max_connections=120', 'listen_addresses=127.0.0.1'];
    settings.push(`unix_socket_directories=${directory}`, `port=${port}`, ...more);
    const words = settings.flatMap((each) => ['-c', each]);
    server.daemon.start(programOf('postgres'), ['-D', data, ...words], user);
    server.version = await waitFor('PostgreSQL to answer', () => server.ask());
    return server;
  }

  close(): Promise<void> {
    return this.daemon.end('SIGQUIT');
  }

  private async ask(): Promise<string> {
    this.daemon.checkAlive();
    const client = new pg.Client(addressOf(this.port));
    try {
      await client.connect();
      const { rows } = await client.query('SHOW server_version');
      return String(rows[0].server_version);
    } finally {
      await client.end();
    }
  }
}

/** How to connect to it. */
export function addressOf(port: number): pg.ClientConfig {
  return { host: '127.0.0.1', port, user: 'postgres', database: 'postgres' };
}
