/** A real MariaDB or MySQL in a scratch directory. Its account `root` has no password. */
import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import path from 'node:path';
import type { HarnessTest } from '../../cluster/harness/cluster.js';
import { reservePorts } from '../../cluster/harness/ports.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { findProgram, toolPath } from '../../integration/cluster/programs.js';
import { Daemon, runTool } from './daemon.js';

export const FLAVORS = ['MariaDB', 'MySQL'] as const;
export type Flavor = (typeof FLAVORS)[number];

export interface MysqlServer {
  readonly flavor: Flavor;
  readonly port: number;
  /** MariaDB's command-line client, which works with both servers. */
  readonly client: string;
  readonly clientFlags: readonly string[];
  /** Kills the server, and starts it again with its data. */
  restart(): Promise<void>;
}

/** Starts a server, which is ended and removed after the test. */
export async function startMysql(
  t: Pick<HarnessTest, 'teardown'>,
  flavor: Flavor,
  moreFlags: readonly string[] = [],
): Promise<MysqlServer> {
  const directory = mkdtempSync(path.join(tmpdir(), 'holdfast-mysql-'));
  const daemon = new Daemon(flavor, directory);
  t.teardown(async () => {
    await daemon.end();
    rmSync(directory, { recursive: true, force: true });
  });
  const [port = 0] = await reservePorts(1);
  const address = [`--port=${port}`, `--socket=${directory}/socket`];
  const storage = ['--no-defaults', `--datadir=${directory}/data`, `--tmpdir=${directory}`];
  const flags = [...storage, ...address, '--bind-address=127.0.0.1'];
  flags.push(`--user=${userInfo().username}`, `--pid-file=${directory}/pid`);
  // No wait for a row lock ends by itself, however slow the machine is.
  flags.push('--innodb-lock-wait-timeout=86400');
  const command = [...(await initialize(flavor, storage, flags)), ...moreFlags];
  const client = findProgram('mariadb', 'mariadb-client-core');
  const clientFlags = ['--no-defaults', '--host=127.0.0.1', `--port=${port}`, '--user=root'];
  clientFlags.push('--default-character-set=utf8mb4', '--batch', '--skip-column-names');
  const restart = async (): Promise<void> => {
    await daemon.end();
    daemon.start(command[0]!, command.slice(1));
    await waitFor(`${flavor} to answer`, () => {
      daemon.checkAlive();
      return runTool(client, [...clientFlags, '--execute=SELECT 1']);
    });
  };
  await restart();
  return { flavor, port, client, clientFlags, restart };
}

/** Creates the data directory, and returns the command that starts the server. */
async function initialize(flavor: Flavor, storage: string[], flags: string[]): Promise<string[]> {
  if (flavor === 'MariaDB') {
    const log = '--innodb-log-file-size=8M';
    const accounts = ['--auth-root-authentication-method=normal', '--skip-test-db'];
    const install = findProgram('mariadb-install-db', 'mariadb-server-core');
    await runTool(install, [...storage, ...accounts, '--force', log]);
    return [findProgram('mariadbd', 'mariadb-server-core'), ...flags, log];
  }
  const program = realpathSync(toolPath('mysql-server'));
  await runTool(program, [...flags, '--initialize-insecure']);
  return [program, ...flags, '--mysqlx=OFF'];
}
