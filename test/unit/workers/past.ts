/** Writes short pasts for the tests of history queries. */
import { Commands } from '../../../src/schema/commands.js';
import type { CommandRow } from '../../../src/schema/define.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import type { LoneLeader } from '../replica/access/lone-leader.js';

/** Returns the lease. */
export function take(node: LoneLeader, name: string): unknown {
  return node.root.call(node.acquire(name, { ttlMs: 60_000 })).fields[0];
}

export function act(node: LoneLeader, command: CommandRow, lease: unknown): void {
  node.root.call(operationOf(command, { lease } as never, { request: node.id() }));
}

export function hold(node: LoneLeader, name: string, ms = 100): void {
  const lease = take(node, name);
  node.pass(ms);
  act(node, Commands.Release, lease);
  node.pass(10);
}
