/** Changes access with the shipped client, each time as a new process with some token. */

import { createHash } from 'node:crypto';
import { attributionOf, changeOf, sendAdmin } from '../../../../src/client/admin.js';
import { Client } from '../../../../src/client/client.js';
import { connectWith } from '../../../../src/client/connect.js';
import { HoldfastError } from '../../../../src/client/errors.js';
import { Router } from '../../../../src/client/shards/router.js';
import { Commands } from '../../../../src/schema/commands.js';
import type { CommandRow } from '../../../../src/schema/define.js';
import type { Dial } from '../../../../src/wire/client/transport.js';
import { DEADLINE_MS } from '../plan.js';
import type { ShardsScene } from '../scene.js';
import type { Site } from '../site.js';
import type { Item } from './ledger.js';

/** A change, and the item that it adds or takes away. */
export interface Change {
  readonly command: CommandRow;
  readonly fields: object;
  readonly item: Item;
  readonly isPresent: boolean;
  /** Without it, each attempt is a new request. */
  readonly requestId?: string;
}

export interface Token extends Change {
  readonly secret: string;
  readonly id: string;
}

export interface Result {
  readonly code: string;
  /** The shards that the caller was told lack the change. */
  readonly lacking: readonly string[];
}

/** Its deadline lets a caller wait for a change to spread. */
const CHANGE_MS = 2 * DEADLINE_MS;
const WHY = attributionOf('change', { actor: 'operator', reason: 'simulation' });

export function tokenOf(secret: string, subject: string): Token {
  const tokenHash = createHash('sha256').update(secret).digest();
  const id = tokenHash.toString('hex', 0, 8);
  const change = { command: Commands.TokenAdd, fields: { subject, tokenHash }, isPresent: true };
  return { ...change, item: `token ${id}`, secret, id };
}

export function revocationOf({ id, item }: Token): Change {
  return { command: Commands.TokenRevoke, fields: { subject: id }, item, isPresent: false };
}

export function ruleOf(rulePrefix: string, isPresent: boolean): Change {
  const command = isPresent ? Commands.RoleGrant : Commands.RoleRevoke;
  const fields = { subject: 'jobs', verbs: 'lock', rulePrefix };
  return { command, fields, item: `rule jobs ${rulePrefix}`, isPresent };
}

export function quotaOf(subject: string): Change {
  const fields = { scope: 'lock', subject, rateMax: 5 };
  return { command: Commands.QuotaSet, fields, item: `quota lock:${subject}`, isPresent: true };
}

export function principalOf(subject: string, isPresent: boolean): Change {
  const command = isPresent ? Commands.PrincipalSet : Commands.PrincipalRemove;
  const fields = { subject, ...(isPresent && { roles: 'admin' }) };
  return { command, fields, item: `principal ${subject}`, isPresent };
}

/** Sends the change to `site` alone if `isPinned`, and otherwise to every shard. */
export async function send(
  scene: ShardsScene,
  { site, token, isPinned }: { site: Site; token: string; isPinned: boolean },
  { command, fields, item, requestId }: Change,
): Promise<Result> {
  const clock = scene.newProcess();
  const where = isPinned ? site.name : 'all';
  const what = `p${clock.id} ${command.name} ${item} at ${where} as ${token}`;
  // If its shard stops answering, even a pinned client takes the change to the others itself.
  const dial: Dial = (endpoint, events) => {
    const socket = scene.dialAs(clock, token)(endpoint, events);
    const to = scene.sites.findLast(({ host }) => host === endpoint.host) as Site;
    const isIsolated = [site, to].some((each) => each.isolatedUntilUs === Number.POSITIVE_INFINITY);
    if (isPinned && to !== site && isIsolated) scene.world.after(0, () => socket.reset());
    return socket;
  };
  const dependencies = { clock, dial };
  let client: Client | undefined;
  let result: Result;
  try {
    client = await connectWith(
      { endpoints: site.addresses, deadlineMs: DEADLINE_MS },
      dependencies,
    );
    const all = Client.routerOf(client);
    const router = isPinned ? new Router(all.mapCache, all.mapCache.home) : all;
    const options = { deadlineMs: CHANGE_MS, ...(requestId !== undefined && { requestId }) };
    const sending = sendAdmin(router, command, { ...fields, ...WHY }, options);
    result = { code: 'OK', lacking: changeOf(await sending).pendingShards ?? [] };
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    result = { code: error.code, lacking: error.details.shards ?? [] };
  }
  scene.note(`${what}: ${result.code} ${result.lacking}`);
  void client?.close(1);
  return result;
}
