/** Derives the theme, the settings and the faults of a run with shards from its seed. */
import { defaultSettings, type Settings } from '../../../src/schema/settings.js';
import { pick } from '../client/plan.js';
import type { World } from '../world.js';

/** By the remainder of the seed. Their number is odd, so that each meets both builds. */
export const SHARD_THEMES = [
  // Prefixes move whole, atomically, spread or in part, with or without a pause.
  'moves',
  // One shard is stopped or cut off, and calls for the other shards' names must not fail.
  'cut-off',
  // A free-form id is retried while its name moves on, first at a shard that has never seen it.
  'retries',
  // Two adds compete, a prefix reaches only some shards, and a removal races with a move.
  'layouts',
  // Shards are restored from before their moves. The backup may be another shard's.
  'restores',
  // A row and an acquire arrive after their name has moved away and back.
  'late rows',
  // A source is lost between give and copy, and the copy arrives late.
  'lost gives',
  // Access changes while a shard is stopped or cut off. No locks are taken.
  'access',
  // The same, and then shards are restored from a backup with changes that no other has seen.
  'restored access',
] as const;
export type ShardTheme = (typeof SHARD_THEMES)[number];

export const LOCKS = ['a', 'b', '{t}1', '{t}2', 'eu/1', 'eu/22', 'eu/de/1'];
export const SEMAPHORE = 'pool';
export const ELECTION = 'eu/leader';
/** Only a script uses this name, so its prefix can move at any time. */
export const QUIET = { prefix: 'quiet/', name: 'quiet/1' };
export const NAMES = [...LOCKS, SEMAPHORE, ELECTION, QUIET.name];
export const PREFIXES = ['', 'eu/', 'eu/de/'];
/** No TTL of the workload is longer, even with its lock delay. */
export const TTL_MS_MAX = 1_200;
/** A call without faults takes far less, even if it waits for a pause. */
export const DEADLINE_MS = 1_500;

/**
 * A rejoin grants in a restored shard what that shard then takes away again. A copy of the grant
 * that arrived after its result is forgotten would be a new grant, so none may be that late.
 */
const REJOIN_RETENTION_MS = 5_000;

export interface ShardsPlan {
  readonly theme: ShardTheme;
  /** Authentication is on, and changes of access take the place of the workload of locks. */
  readonly hasAccess: boolean;
  /** The shards that are added to `main` at the start. */
  readonly added: readonly string[];
  readonly settings: Settings;
  /** Faults of nodes, networks and processes, on top of those in the theme's script. */
  readonly hasFaults: boolean;
  /** Not even the script interrupts anything, so no call may fail. */
  readonly isCalm: boolean;
  /** The tokens of `main` are above the wall clock's floor, as after a restore with a bump. */
  readonly isAheadOfClock: boolean;
  /** Their TTL makes the default grace period longer than a run, so a rejoin then gives one. */
  readonly hasSharedSessions: boolean;
}

export function shardThemeOf(seed: number): ShardTheme {
  return SHARD_THEMES[seed % SHARD_THEMES.length] as ShardTheme;
}

export function drawShardsPlan(seed: number, world: World): ShardsPlan {
  const theme = shardThemeOf(seed);
  const hasFaults = theme !== 'cut-off' && world.chance(theme === 'moves' ? 0.8 : 0.6);
  const hasThree = theme === 'retries' || theme === 'layouts' || world.chance(0.5);
  return {
    theme,
    hasAccess: theme.endsWith('access'),
    added: hasThree ? ['s1', 's2'] : ['s1'],
    settings: {
      ...defaultSettings(),
      leaseTtlMsLeast: 100,
      leaseTtlMsDefault: TTL_MS_MAX,
      sessionTtlMsLeast: 100,
      resultRetentionMs: Math.max(
        pick(world, [1_000, 1_000, 2_500]),
        theme === 'restored access' ? REJOIN_RETENTION_MS : 0,
      ),
      idleLocksMax: pick(world, [0, 200_000]),
      endedLeasesMax: 64,
    },
    hasFaults,
    isCalm: !hasFaults && (theme === 'moves' || theme === 'cut-off'),
    isAheadOfClock: world.chance(0.4),
    hasSharedSessions: world.chance(0.6),
  };
}
