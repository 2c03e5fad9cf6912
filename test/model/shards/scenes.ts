/** The bounded situations that the model of shards explores, and the errors to plant in them. */

/** How often each thing may happen. A command is a rejoin or a removal. */
export type Budget = Record<'gives' | 'grants' | 'backups' | 'restores' | 'commands', number>;

export interface Scene extends Partial<Budget> {
  /** The shard number of each cluster. Two that are being added can claim the same. */
  readonly numbers: readonly number[];
  /** Only `main` is a shard at the start. */
  readonly adds?: boolean;
  /** The last shard may be removed. */
  readonly removes?: boolean;
  /** There is a second name, whose prefix can be added to the layout. */
  readonly hasPrefix?: boolean;
  /** One request for the last name, of which copies arrive anywhere at any time. */
  readonly request?: 'free-form' | 'sequence';
  /** Leases outlast the default TTL. Only the state and the backups of this shard show that. */
  readonly longTtlAt?: number;
}

const TWO = [0, 1];
const THREE = [0, 1, 2];

export const SMALL_SCENES = {
  moves: { numbers: THREE, gives: 3, grants: 2 },
  ids: { numbers: THREE, gives: 2, request: 'free-form' },
  sequences: { numbers: TWO, gives: 3, request: 'sequence' },
  'prefixes-ids': { numbers: TWO, gives: 2, hasPrefix: true, request: 'free-form' },
  add: { numbers: [0, 1, 1], adds: true, gives: 2, grants: 2 },
  remove: { numbers: TWO, removes: true, gives: 2, commands: 1, request: 'free-form' },
  restore: { numbers: TWO, gives: 2, grants: 2, restores: 1, commands: 1, longTtlAt: 0 },
} satisfies Record<string, Scene>;

export const SCENES = {
  ...SMALL_SCENES,
  'more-ids': { numbers: THREE, gives: 4, request: 'free-form' },
  'add-two': { numbers: THREE, adds: true, gives: 3, grants: 2 },
  'restore-of-three': { numbers: THREE, gives: 2, grants: 2, restores: 1, commands: 1 },
  'restore-ids': { numbers: TWO, gives: 2, restores: 1, commands: 1, request: 'free-form' },
  'two-restores': { numbers: TWO, gives: 1, grants: 2, backups: 1, restores: 2, commands: 2 },
} satisfies Record<string, Scene>;

/** Each removes one rule. It names the scene that must notice, and what that must find. */
export const ERRORS = {
  'gives a slot in use': ['moves', 'I13'],
  'has no token floor': ['moves', 'I2'],
  'accepts an older row': ['moves', 'I12'],
  'takes a slot back alone': ['moves', 'I12'],
  'leaves the epoch out of the last revision': ['moves', 'last revision'],
  'leaves prefixes out of the digest': ['prefixes-ids', 'I12'],
  'gives a new prefix no detour': ['prefixes-ids', 'I6'],
  'skips the detour despite a result': ['ids', 'I6'],
  'ends the detour before the result': ['ids', 'I6'],
  'checks ownership before the id': ['ids', 'I6'],
  'lets any shard confirm an epoch': ['ids', 'I6'],
  'moves on during a detour': ['ids', 'I6'],
  'stores the refusal of a free-form id': ['ids', 'no answer'],
  'forgets the refusal of a sequence': ['sequences', 'I6'],
  'adds a used cluster': ['add', 'I13'],
  'lets a second cluster take a number': ['add', 'I12'],
  'gives to a closed shard': ['remove', 'no owner'],
  'removes without a second look': ['remove', 'no owner'],
  'removes during a detour': ['remove', 'no answer'],
  'serves after a restore': ['restore', 'I12'],
  'rejoins without the last shard': ['restore', 'I12'],
  'leaves clusters out of the digest': ['restore', 'I12'],
  'gives during the grace period': ['restore', 'I1'],
  'attaches without the base': ['restore', 'last revision'],
  'takes the grace period from the backup alone': ['restore', 'I1'],
  'takes the grace period from live shards alone': ['restore', 'I1'],
  'starts the grace period at the restore': ['two-restores', 'I1'],
  'keeps the rows of a backup': ['two-restores', 'last revision'],
  'ignores earlier bases': ['two-restores', 'last revision'],
} as const satisfies Record<string, readonly [keyof typeof SCENES, string]>;

/** A scene, and the error that is planted in it, if any. */
export interface Setup extends Scene {
  readonly error?: keyof typeof ERRORS;
}
