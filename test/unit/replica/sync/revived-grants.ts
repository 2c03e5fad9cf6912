/** A grant that s1 has discarded counts again after s1 has removed the record that it refers to. */
import { hashToken, tokenIdOf } from '../../../../src/net/bearer-token.js';
import { Commands } from '../../../../src/schema/commands.js';
import type { CommandRow } from '../../../../src/schema/define.js';
import { ISSUER } from '../../core/locks/sync/changes.js';
import { linked, type Shard, secure } from './linked-shards.js';

export type Request = readonly [command: CommandRow, fields: object];

export interface Removal {
  /** It creates the record, at first and again after the removal. */
  readonly create: Request;
  readonly grants: readonly Request[];
  readonly remove: Request;
}

const BOB = { subject: 'bob' };

export const REMOVALS = {
  principal: {
    create: [Commands.PrincipalSet, { ...BOB, login: 'token' }],
    grants: [
      [Commands.PrincipalSet, { ...BOB, roles: 'admin', login: 'any' }],
      [Commands.TokenAdd, { ...BOB, tokenHash: hashToken('the token of bob') }],
      [Commands.BindingSet, { ...BOB, value: 'spiffe://example.org/bob' }],
    ],
    remove: [Commands.PrincipalRemove, BOB],
  },
  role: {
    create: [Commands.RoleGrant, { subject: 'jobs', verbs: 'lock' }],
    grants: [
      [Commands.RoleGrant, { subject: 'jobs', verbs: 'auth' }],
      [Commands.PrincipalSet, { subject: 'eve', roles: 'jobs' }],
      [Commands.AuthEnable, { roles: 'jobs' }],
    ],
    remove: [Commands.RoleRemove, { subject: 'jobs' }],
  },
  issuer: {
    create: [
      Commands.IssuerSet,
      { subject: 'ci', ...ISSUER, jwksUrl: 'https://ci.example/keys', jwks: undefined },
    ],
    grants: [[Commands.BindingSet, { subject: 'eve', issuerName: 'ci', value: 'job' }]],
    remove: [Commands.IssuerRemove, { subject: 'ci' }],
  },
} satisfies Record<string, Removal>;

function send(shard: Shard, id: string, [command, fields]: Request, caller = shard.root): void {
  const outcome = shard.request(id, command, fields, caller);
  if (outcome !== 'OK') throw new Error(`${command.name}: ${outcome}`);
}

/**
 * `expected` is the configuration without ann's token and her grants.
 * The name is used again at main in the end, or with `isEarly` at s1 before the grants count again.
 */
export function reviveGrants(removal: Removal, isEarly = false) {
  const { shards, main, s1 } = linked(2, secure);
  main.change(Commands.PrincipalSet, { subject: 'eve' });
  main.change(Commands.PrincipalSet, { subject: 'ann', roles: 'admin' });
  send(main, 'create', removal.create);
  const expected = main.config;
  main.change(Commands.TokenAdd, { subject: 'ann', tokenHash: hashToken('the token of ann') });
  shards.pass();

  const revocation: Request = [Commands.TokenRevoke, { subject: tokenIdOf('the token of ann') }];
  s1.isUnreachable = true;
  shards.pass(100);
  for (const [at, grant] of removal.grants.entries()) {
    send(main, `grant ${at}`, grant, main.as('the token of ann'));
  }
  send(s1, 'revoke', revocation);
  shards.pass();
  const discarded = s1.replica.syncStatus().conflicts.length;
  send(s1, 'remove', removal.remove);
  if (isEarly) send(s1, 'create again', removal.create);
  send(main, 'revoke', revocation);
  s1.isUnreachable = false;
  shards.pass();
  if (!isEarly) send(main, 'create again', removal.create);
  shards.pass();
  return { shards, main, s1, expected, discarded };
}
