/** Tells a program which shards there are, and which of them owns a lock. */

import { shardNumbered } from '../../schema/shards/layout.js';
import { printableJson } from '../../views/shell-quote.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { checkOptions, shown } from '../arguments.js';
import { CALL_OPTIONS, type CallOptions, checkDeadline } from '../call-options.js';
import { badRequest } from '../errors.js';
import { checkName } from '../options.js';
import type { ShardMapCache } from './map-cache.js';
import { Router } from './router.js';
import type { Shard } from './shard.js';

/** A shard of the cluster. */
export interface ShardView {
  readonly name: string;
  /** 0 for `main`. It is never reused. */
  readonly number: number;
  readonly clusterId: string;
  /** Client addresses, as `host:port`. */
  readonly addresses: readonly string[];
}

/** Throws BAD_REQUEST `shard`. */
export function shardNamed({ live }: ShardMapCache, name: string): Shard {
  const shard = live.find((each) => each.name === name);
  if (shard !== undefined) return shard;
  const given = typeof name === 'string' ? printableJson(name) : shown(name);
  const names = live.map((each) => each.name).join(', ');
  throw badRequest('shard', `shard is ${given}, wanted one of: ${names}`);
}

export async function listShards(
  mapCache: ShardMapCache,
  given: CallOptions,
): Promise<ShardView[]> {
  const { deadlineMs } = checkOptions('shards', given, CALL_OPTIONS);
  const router = new Router(mapCache);
  await router.refresh(router.timeLeft(checkDeadline(deadlineMs)));
  return mapCache.live.map(({ name, number, leader }) => {
    const { clusterId = '', all } = leader.addresses;
    const listed = shardNumbered(mapCache.layout, number)?.addresses;
    return { name, number, clusterId, addresses: listed?.slice() ?? all.map(formatEndpoint) };
  });
}

export async function findOwner(
  mapCache: ShardMapCache,
  name: string,
  given: CallOptions,
): Promise<string> {
  const { deadlineMs } = checkOptions('shardOf', given, CALL_OPTIONS);
  const router = new Router(mapCache);
  const timeLeft = router.timeLeft(checkDeadline(deadlineMs));
  checkName(name);
  for (;;) {
    const expected = router.ownerOf(name);
    await router.refresh(timeLeft, expected);
    if (router.ownerOf(name) === expected) return expected.name;
  }
}
