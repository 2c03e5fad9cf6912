/** The scenes of the model: a configuration, a few requests, and what must hold in the end. */
import type { Config, Request, World } from './world.js';

export interface Scene {
  readonly shards: number;
  readonly config: Config;
  readonly requests: readonly Request[];
  /** The shard 1 is backed up, lost and restored at any time. */
  readonly hasRestore?: boolean;
  /** From every state, a client goes on to send one such request after another to all shards. */
  steady?(round: number): Config;
  /** Returns the broken promise, given the configuration on which all shards have agreed. */
  judge(config: Config, world: World): string | false;
}

const tokenOf = (principal: string, hash: string) => ({ hash, expiresAt: 0, principal });
const RULE = 'rule/jobs/lock/';
const MEMBER = 'member/worker/jobs';
const BASE: Config = {
  'principal/root': true,
  'principal/worker': true,
  'role/jobs': true,
  [RULE]: true,
  'token/a': tokenOf('root', 'a'),
  'token/b': tokenOf('root', 'b'),
};

const ISSUER = { 'issuer/ci': { keys: 0 } };
/** One fact for each kind of reference to the principal worker, the role jobs and the issuer ci. */
const DEPENDANTS: Config = {
  'token/w': tokenOf('worker', 'w'),
  'member/worker/admin': true,
  'rule/jobs/force/': true,
  'member/root/jobs': true,
  'binding/build': { principal: 'root', issuer: 'ci' },
};
const PARENTS: Config = { 'principal/worker': true, 'role/jobs': true, ...ISSUER };

/** True if `later` was made everywhere with knowledge of `earlier`. */
function knew({ runs }: World, later: string, earlier: string): boolean {
  return runs[later]?.every((each) => each.knew.includes(earlier)) ?? false;
}

function ran({ runs }: World, ...names: string[]): boolean {
  return names.every((name) => name in runs);
}

const SMALL = {
  narrowing: {
    shards: 2,
    config: BASE,
    requests: [
      { name: 'revoke', needs: [RULE], sets: { [RULE]: null } },
      { name: 'revoke again', needs: [RULE], sets: { [RULE]: null } },
      { name: 'grant', sets: { [RULE]: true } },
    ],
    judge: (config, world) => {
      const revokes = ['revoke', 'revoke again'].filter((name) => ran(world, name));
      const isGranted = revokes.every((name) => knew(world, 'grant', name));
      return (
        isGranted !== (config[RULE] === true) && 'a narrowing was undone, or a later grant lost'
      );
    },
  },
  'revoked credential': {
    shards: 2,
    config: BASE,
    requests: [
      { name: 'revoke', by: ['token/b'], sets: { 'token/a': null }, to: [0] },
      { name: 'mint', by: ['token/a'], sets: { 'token/c': tokenOf('root', 'c') } },
      { name: 'set', by: ['token/c'], sets: { 'quota/lock:': { rate: 1 } } },
    ],
    judge: (config, world) => {
      const counts = (name: string): boolean =>
        ran(world, name) && (!ran(world, 'revoke') || knew(world, 'revoke', 'mint'));
      const isRight =
        counts('mint') === 'token/c' in config && counts('set') === 'quota/lock:' in config;
      return !isRight && 'a revoked token has spread something, or a valid change was lost';
    },
  },
  'removed principal': {
    shards: 2,
    config: BASE,
    requests: [
      { name: 'remove', sets: { 'worker*': null } },
      { name: 'add', after: 'remove', sets: { 'principal/worker': true } },
      { name: 'mint', needs: ['principal/worker'], sets: { 'token/w': tokenOf('worker', 'w') } },
    ],
    judge: (config, world) => {
      const counts = ran(world, 'mint') && (!ran(world, 'remove') || knew(world, 'mint', 'remove'));
      return counts !== 'token/w' in config && 'a token has outlived its principal, or was lost';
    },
  },
  'removal and retry': {
    shards: 2,
    config: { ...BASE, ...ISSUER },
    requests: [
      { name: 'grant', by: ['token/a'], needs: Object.keys(PARENTS), sets: DEPENDANTS, to: [0] },
      { name: 'revoke', after: 'grant', sets: { 'token/a': null }, to: [0, 1] },
      {
        name: 'remove',
        afterFirst: 'revoke',
        sets: { 'worker*': null, 'jobs*': null, 'ci"*': null },
        to: [1],
      },
      { name: 'add', after: 'remove', sets: PARENTS, to: [0] },
    ],
    judge: (config, world) =>
      ran(world, 'remove') &&
      Object.keys(DEPENDANTS).some((key) => key in config) &&
      'a name that is used again has something of its former owner',
  },
  'removal behind a discarded write': {
    shards: 2,
    config: { ...BASE, 'anonymous/': 'jobs' },
    requests: [
      { name: 'switch', by: ['token/a'], sets: { 'anonymous/': 'admin' }, to: [0] },
      { name: 'remove', after: 'switch', sets: { 'jobs*': null }, to: [0] },
      { name: 'add', after: 'remove', sets: { 'role/jobs': true }, to: [0] },
      { name: 'revoke', sets: { 'token/a': null }, to: [1] },
    ],
    judge: (config, world) => {
      const counts = !ran(world, 'revoke') || knew(world, 'revoke', 'switch');
      const otherwise = ran(world, 'remove') ? undefined : 'jobs';
      const expected = ran(world, 'switch') && counts ? 'admin' : otherwise;
      return config['anonymous/'] !== expected && 'a removed role is back, or another one lost';
    },
  },
  'released client': {
    shards: 2,
    config: BASE,
    requests: [
      { name: 'revoke', by: ['token/a'], sets: { [RULE]: null }, to: [0, 1] },
      { name: 'grant', after: 'revoke', by: ['token/a'], sets: { [RULE]: true }, to: [0, 1] },
      { name: 'rotate', after: 'grant', by: ['token/b'], sets: { 'token/a': null }, to: [0, 1] },
    ],
    judge: (config, world) =>
      world.runs['grant']?.length === 2 && !(RULE in config) && 'a confirmed grant was lost',
  },
  'late retry': {
    shards: 2,
    config: BASE,
    requests: [
      { name: 'grant', sets: { [MEMBER]: true }, to: [0, 1] },
      { name: 'revoke', afterFirst: 'grant', needs: [MEMBER], sets: { [MEMBER]: null } },
    ],
    judge: (config, world) => ran(world, 'revoke') && MEMBER in config && 'a retry revived a role',
  },
  'rotation in an outage': {
    shards: 2,
    config: BASE,
    requests: [
      { name: 'mint', by: ['token/a'], sets: { 'token/c': tokenOf('root', 'c') }, to: [0] },
      { name: 'revoke', by: ['token/b'], sets: { 'token/a': null }, to: [0, 1] },
    ],
    judge: (config, world) => {
      const copies = world.runs['revoke']?.filter((each) => !each.knew.includes('revoke'));
      const wasInTime = copies?.some((each) => each.knew.includes('mint')) ?? true;
      const isRight = (ran(world, 'mint') && wasInTime) === 'token/c' in config;
      return !isRight && 'a revocation has discarded what it had seen, or kept what it had not';
    },
  },
  'steady changes': {
    shards: 2,
    config: BASE,
    requests: [
      { name: 'revoke', by: ['token/b'], sets: { 'token/a': null }, to: [0] },
      { name: 'mint', by: ['token/a'], sets: { 'token/c': tokenOf('root', 'c') }, to: [1] },
    ],
    steady: (round) => ({ 'disabled/name/x': round % 2 === 0 || null }),
    judge: (config) => 'disabled/name/x' in config && 'the last request was undone',
  },
  'last administrator': {
    shards: 2,
    config: BASE,
    requests: [
      { name: 'a revokes b', by: ['token/a'], sets: { 'token/b': null } },
      { name: 'b revokes a', by: ['token/b'], sets: { 'token/a': null } },
      { name: 'recover', after: 'a revokes b', sets: { 'token/r': tokenOf('root', 'r') } },
    ],
    judge: (config, world) => {
      const expected = [
        !ran(world, 'b revokes a'),
        !ran(world, 'a revokes b'),
        ran(world, 'recover'),
      ];
      const found = ['a', 'b', 'r'].map((id) => `token/${id}` in config);
      return `${expected}` !== `${found}` && 'a revocation was undone, or the recovery lost';
    },
  },
  bound: {
    shards: 2,
    config: BASE,
    requests: [
      { name: 'last token here', sets: { 'token/x': tokenOf('root', 'x') }, to: [0] },
      { name: 'last token there', sets: { 'token/y': tokenOf('root', 'y') }, to: [1] },
      { name: 'rate 1', sets: { 'quota/lock:': { rate: 1 } }, to: [0] },
      { name: 'rate 2', sets: { 'quota/lock:': { rate: 2 } }, to: [1] },
    ],
    judge: (config, world) => {
      const tokens = Object.keys(config).filter((key) => /^token\/[xy]/.test(key)).length;
      const made = Object.keys(world.runs).filter((name) => name.startsWith('last')).length;
      const isStale =
        knew(world, 'rate 2', 'rate 1') && JSON.stringify(config).includes('"rate":1');
      return (tokens !== made || isStale) && 'a merge has dropped a token, or kept an older value';
    },
  },
  restore: {
    shards: 2,
    config: BASE,
    hasRestore: true,
    requests: [
      { name: 'revoke', needs: [RULE], sets: { [RULE]: null }, to: [1] },
      { name: 'mint', sets: { 'token/c': tokenOf('root', 'c') }, to: [1] },
    ],
    judge: (config, { knowledge, backup, isRestored }) => {
      const has = (name: string): boolean => knowledge.some((each) => each.includes(name));
      const isRevoked = has('revoke') || (isRestored && backup?.knowledge.includes('revoke'));
      const isRight = isRevoked !== RULE in config && has('mint') === 'token/c' in config;
      return !isRight && 'a restore has undone a narrowing, exported a grant or hidden a change';
    },
  },
} satisfies Record<string, Scene>;

export const SMALL_SCENES: Readonly<Record<string, Scene>> = SMALL;
/** Each scene again with a third shard, which passes changes on. */
export const LARGE_SCENES: Readonly<Record<string, Scene>> = Object.fromEntries(
  (['narrowing', 'revoked credential', 'removal and retry', 'restore'] as const).map((name) => {
    const scene: Scene = SMALL[name];
    const requests = scene.requests.map((each, at) => ({ ...each, to: each.to ?? [at % 3] }));
    return [name, { ...scene, shards: 3, requests }];
  }),
);
