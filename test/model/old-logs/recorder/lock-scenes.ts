/** Requests that the releases decide differently. Each scene runs at every feature level. */
import { WAIT_UNLIMITED_MS } from '../../../../src/limits.js';
import { hashToken } from '../../../../src/net/bearer-token.js';
import { Commands } from '../../../../src/schema/commands.js';
import type { CommandRow } from '../../../../src/schema/define.js';
import { Mode } from '../../../../src/schema/primitives.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import type { LoneLeader } from '../../../unit/replica/access/lone-leader.js';
import { RECORDED_ROOT } from '../records.js';

function call(node: LoneLeader, command: CommandRow, fields: object) {
  return node.root.call(operationOf(command, fields as never, { request: node.id() }));
}

export function locks(node: LoneLeader, level: number): void {
  const { root } = node;
  const { session, secret } = root.openSession();
  const inSession = (request: number, name: string) =>
    operationOf(Commands.Acquire, { name }, { request, session });
  root.burst([inSession(1, 'a'), inSession(2, 'b')]);
  const lease = root.call(node.acquire('long', { ttlMs: 600_000 })).fields[0];
  root.call(node.acquire('short', { ttlMs: 1_000 }));
  root.call(node.acquire('a'));
  root.send([node.acquire('short', { waitMs: 30_000 }), node.acquire('b', { waitMs: 30_000 })]);
  root.send([node.acquire('long', { waitMs: WAIT_UNLIMITED_MS })]);
  root.call(node.acquire('shared', { mode: Mode.Shared }));
  root.call(node.acquire('pool', { mode: Mode.Semaphore, capacity: 3, permits: 2 }));
  root.call(node.acquire('delayed', { ttlMs: 1_000, lockDelayMs: 60_000, owner: 'worker' }));
  if (level >= 9) root.call(node.acquire('dated', { notAfter: 30_000 }));
  node.pass(1_500);
  if (level >= 4) node.change(Commands.SettingsSet, { changes: 'leaseTtlMsGreatest=300000' });
  call(node, Commands.Renew, { lease, ttlMs: 600_000 });
  root.call(operationOf(Commands.SessionTakeOver, { secret }, { request: node.id(), session }));
  call(node, Commands.Release, { lease: root.call(node.acquire('idle')).fields[0] });
}

/** The node keeps at most 16 results. */
export function fullResults(node: LoneLeader): void {
  const replies = node.root.burst(Array.from({ length: 15 }, (_, at) => node.acquire(`n${at}`)));
  call(node, Commands.Cancel, { target: 'first' });
  node.root.call(operationOf(Commands.Cancel, { target: 'second' }));
  call(node, Commands.Release, { lease: replies[0]?.fields[0] });
  node.root.openSession();
}

export function access(node: LoneLeader): void {
  for (const subject of ['root', 'ann']) {
    node.change(Commands.RoleGrant, { subject: 'app', verbs: 'lock' });
    node.change(Commands.PrincipalSet, { subject, roles: subject === 'root' ? 'admin' : 'app' });
    node.change(Commands.TokenAdd, { subject, tokenHash: hashToken(`the token of ${subject}`) });
  }
  node.root = node.connect(RECORDED_ROOT);
  node.change(Commands.AuthEnable);
  node.ask(Commands.PrincipalSet, { subject: 'bob', login: 'none' });
  node.ask(Commands.RoleGrant, { subject: 'operators', verbs: 'shards' });
  node.ask(Commands.SettingsSet, { changes: 'encryption=optional' });
  node.ask(Commands.SettingsSet, { changes: 'encryption=required' });
  const ann = node.connect('the token of ann');
  const { session } = ann.openSession();
  const { fields } = node.root.call(node.acquire('taken'));
  ann.call(operationOf(Commands.Acquire, { name: 'own' }, { request: 1, session }));
  ann.send([node.acquire('taken', { waitMs: 30_000 })]);
  node.pass(50);
  node.change(Commands.RoleRevoke, { subject: 'app', verbs: 'lock' });
  ann.call(operationOf(Commands.SessionRenew, {}, { session }));
  call(node, Commands.Release, { lease: fields[0] });
}

/** At level 9, a shard changes its configuration as a cluster without shards does. */
export function loneShard(node: LoneLeader): void {
  node.root = node.connect(null, {}, { versionMax: 2 });
  const rest = { base: 1, base_time: 0, version: 0, addresses: ['host:1'], http: [] };
  const own = { number: 0, name: 'main', state: 'active', cluster_id: '01'.repeat(16), ...rest };
  node.change(Commands.ShardLayout, { shardRecord: JSON.stringify(own) });
  const tokenHash = hashToken('the token of ann');
  node.change(Commands.PrincipalSet, { subject: 'ann' });
  node.change(Commands.TokenAdd, { subject: 'ann', tokenHash });
  node.change(Commands.TokenRevoke, { subject: tokenHash.toString('hex').slice(0, 16) });
}
