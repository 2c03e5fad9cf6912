/**
 * Reads the directory of `holdfast dev`: how many nodes its cluster has, which of them can start,
 * and whether the cluster must be bootstrapped.
 *
 * It bootstraps only when every data directory is empty, or a bootstrap was interrupted.
 */

import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { majoritySize } from '../../views/tolerance.js';
import { CliError } from '../terminal/exit-codes.js';
import { parseWhole } from '../terminal/flag-values.js';
import { OptionError } from '../terminal/option-error.js';
import {
  BASE_PORT_DEFAULT,
  LOCAL_NODES,
  LOCAL_SHARDS_MAX,
  type LocalNode,
  localNodes,
} from './layout.js';

/** Exists from the start of a bootstrap until a leader serves. */
const BOOTSTRAP_MARKER = 'founding';
/** Holds the number of nodes. A directory without it has five. */
const COUNT_FILE = 'nodes';
/** Holds the number of shards, if there are several. */
const SHARDS_FILE = 'shards';
export const NODE_COUNTS: readonly string[] = ['1', '3', '5'];

export function isEmpty(directory: string): boolean {
  return !existsSync(directory) || readdirSync(directory).length === 0;
}

/** Null when `directory` has no cluster. */
function storedCount(directory: string): number | null {
  const all = localNodes(directory, BASE_PORT_DEFAULT);
  if (all.every((node) => isEmpty(node.dataDirectory))) return null;
  const file = path.join(directory, COUNT_FILE);
  const text = existsSync(file) ? readFileSync(file, 'utf8').trim() : '';
  return NODE_COUNTS.includes(text) ? Number(text) : LOCAL_NODES;
}

/**
 * The number of nodes to run: that of the cluster in `directory`, else that of `--nodes`, else
 * five. Throws OptionError.
 */
export function nodeCountOf(directory: string, flag: string | undefined): number {
  if (flag !== undefined && !NODE_COUNTS.includes(flag)) {
    throw new OptionError('--nodes', `give 1, 3 or 5, not '${flag}'`);
  }
  const stored = storedCount(directory);
  if (flag === undefined) return stored ?? LOCAL_NODES;
  if (stored === null || stored === Number(flag)) return Number(flag);
  throw new OptionError(
    '--nodes',
    `${directory} has a cluster of ${stored}, not ${flag}. Leave --nodes out to start it, or ` +
      'give ' +
      'another --data for a new cluster',
  );
}

/** The number of shards to run, by the same rule. Throws OptionError. */
export function shardCountOf(directory: string, flag: string | undefined): number {
  const given = flag === undefined ? null : parseWhole('--shards', flag, 1, LOCAL_SHARDS_MAX);
  if (storedCount(directory) === null) return given ?? 1;
  const file = path.join(directory, SHARDS_FILE);
  const text = existsSync(file) ? readFileSync(file, 'utf8').trim() : '1';
  const stored = parseWhole(file, text, 1, LOCAL_SHARDS_MAX);
  if (stored === (given ?? stored)) return stored;
  const advice = 'Leave --shards out to start it, or give another --data for a new cluster';
  throw new OptionError(
    '--shards',
    `the cluster in ${directory} has ${stored}, not ${given}. ${advice}`,
  );
}

export function storeShardCount(directory: string, count: number): void {
  const file = path.join(directory, SHARDS_FILE);
  if (count === 1) rmSync(file, { force: true });
  else writeFileSync(file, `${count}\n`, { flush: true });
}

/** Which nodes a run of `dev` starts, and whether it bootstraps the cluster. */
export interface DevPlan {
  readonly isBootstrapping: boolean;
  readonly started: readonly LocalNode[];
  /** Nodes whose directories are empty while others are not: they have forgotten their votes. */
  readonly wiped: readonly LocalNode[];
}

/**
 * Inspects the data directories in `directory`, which must exist. Throws CliError FOLDER_WIPED if
 * too many are empty, because a wiped node has forgotten its votes and must not rejoin.
 */
export function planDev(directory: string, nodes: readonly LocalNode[]): DevPlan {
  const marker = path.join(directory, BOOTSTRAP_MARKER);
  const wiped = nodes.filter((node) => isEmpty(node.dataDirectory));
  if (wiped.length === nodes.length || existsSync(marker)) {
    writeFileSync(marker, 'holdfast dev is bootstrapping a cluster in this directory\n');
    writeFileSync(path.join(directory, COUNT_FILE), `${nodes.length}\n`, { flush: true });
    return { isBootstrapping: true, started: nodes, wiped: [] };
  }
  const started = nodes.filter((node) => !wiped.includes(node));
  if (started.length >= majoritySize(nodes.length))
    return { isBootstrapping: false, started, wiped };
  const names = wiped.map((node) => path.basename(node.dataDirectory)).join(', ');
  throw new CliError(
    'FOLDER_WIPED',
    `restore ${names} in ${directory}: empty, while the others are not, and ${started.length} ` +
      `nodes of ${nodes.length} are no majority. Or delete all of ${directory} for a new ` +
      'cluster; ' +
      'it counts its tokens from 1 again, so whatever has stored a larger token will refuse it',
  );
}

/** Records that the bootstrap is complete. */
export function endBootstrap(directory: string): void {
  rmSync(path.join(directory, BOOTSTRAP_MARKER), { force: true });
}

export function isBootstrapped(directory: string): boolean {
  return storedCount(directory) !== null && !existsSync(path.join(directory, BOOTSTRAP_MARKER));
}
