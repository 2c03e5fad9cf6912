/** A late copy of a request never grants again what a concurrent change has taken away. */
import t from 'tap';
import { CHANGE_KEPT_MS } from '../../../../src/core/locks/sync/records.js';
import { Commands } from '../../../../src/schema/commands.js';
import { linked, type Shard, secure } from './linked-shards.js';

const GRANT = { subject: 'bob', roles: 'admin,app' };
const rolesOf = ({ machine }: Shard) => machine.access.get('principal', 'bob')?.roles;

/** Main has taken the role admin from bob, and s1 has not heard of that. */
function afterRevocation() {
  const { shards, main, s1 } = linked(2, (shard) => {
    secure(shard);
    shard.change(Commands.RoleGrant, { subject: 'viewer', verbs: 'watch' });
    shard.change(Commands.PrincipalSet, { subject: 'bob', roles: 'admin' });
  });
  main.isCut = true;
  main.change(Commands.PrincipalSet, { subject: 'bob', roles: '' });
  return { shards, main, s1 };
}

t.test('a late copy does not undo a concurrent revocation in the journal', async (t) => {
  const { shards, main, s1 } = afterRevocation();
  s1.request('grant', Commands.PrincipalSet, GRANT);
  main.isCut = false;
  shards.pass();
  t.equal(main.journalSize, 2);
  t.equal(main.request('grant', Commands.PrincipalSet, GRANT), 'OK');
  t.strictSame(rolesOf(main), ['app']);
});

t.test('a late copy does not undo a concurrent revocation that is forgotten', async (t) => {
  const { shards, main, s1 } = afterRevocation();
  shards.pass(CHANGE_KEPT_MS);
  // The first copy misses this grant, which alone would make the late copy run.
  main.change(Commands.PrincipalSet, { subject: 'bob', roles: 'viewer' });
  s1.request('grant', Commands.PrincipalSet, GRANT);
  main.isCut = false;
  shards.pass();
  t.equal(main.journalSize, 2, 'only the revocation has left the journal');
  t.equal(main.request('grant', Commands.PrincipalSet, GRANT), 'OK');
  t.strictSame(rolesOf(main), ['app', 'viewer']);
});
