/** Starts `holdfast dev` for a test. */
import { readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import { Cli, type CliTest } from './cli.js';
import { waitFor } from './wait-for.js';

export function readyLines(cli: Cli): string[] {
  return cli.out.split('\n').filter((line) => line.startsWith('holdfast: cluster ready'));
}

/** Resolves when the ready line is printed, or the command has ended. */
export async function startDev(
  test: CliTest,
  directory: string,
  port: number,
  flags: readonly string[] = [],
): Promise<Cli> {
  const cli = new Cli(test, ['dev', '--data', directory, '--base-port', String(port), ...flags]);
  const isOver = (): boolean => readyLines(cli).length > 0 || cli.child.exitCode !== null;
  await waitFor('the ready line', isOver, 120_000);
  return cli;
}

/** The blocks that a directory's files take, as `du` counts them. */
export function diskBytesOf(directory: string): number {
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  const blocksOf = (file: string): number =>
    statSync(path.join(directory, file), { throwIfNoEntry: false })?.blocks ?? 0;
  return 512 * files.reduce((sum, file) => sum + blocksOf(file), 0);
}
