/** A change records what authorised it, and is refused if that has gone since its admission. */
import t from 'tap';
import { textBytes } from '../../../../../src/collections/byte-text.js';
import { PRINCIPAL_CLUSTER } from '../../../../../src/core/locks/command.js';
import { fingerprintOf } from '../../../../../src/core/locks/sync/facts.js';
import { markRevoked } from '../../../../../src/core/locks/sync/sync-state.js';
import { Commands } from '../../../../../src/schema/commands.js';
import { BareShard } from './bare-shard.js';
import { BINDING, ISSUER, TOKEN, TOKEN_ID } from './changes.js';

const RULE = `rule/ops/${Commands.Disable.verb}/jobs/`;
const BY_ROLE = { [RULE]: '', 'principal/ann': '', 'member/ann/ops': '' };

/** Ann has a token, a binding, and the right to disable the names below `jobs/`. */
function secured(): BareShard {
  return new BareShard().store({
    'open/': null,
    'role/ops': true,
    'rule/ops/lock/': true,
    [`rule/ops/${Commands.Disable.verb}/builds/`]: true,
    [RULE]: true,
    'principal/ann': true,
    'login/ann/token': true,
    'login/ann/certificate': true,
    'member/ann/ops': true,
    [`token/${TOKEN_ID}`]: TOKEN,
    'issuer/ci': ISSUER,
    'binding/job': BINDING,
  });
}

function disableAsAnn(shard: BareShard, sender?: object): string {
  if (sender !== undefined) shard.run(Commands.Sender, sender, PRINCIPAL_CLUSTER);
  const { number } = shard.access.get('principal', 'ann')!;
  return shard.run(Commands.Disable, { name: 'jobs/a' }, number);
}

t.test('a change depends on the rule that has its verb and covers its name', async (t) => {
  const shard = secured();
  t.equal(disableAsAnn(shard), 'OK');
  t.strictSame(shard.journal[0]?.authority, BY_ROLE);
});

t.test('a change that came through a binding depends on its issuer', async (t) => {
  const shard = secured();
  t.equal(disableAsAnn(shard, { byBinding: textBytes('job') }), 'OK');
  t.equal(shard.journal[0]?.authority['issuer/ci'], fingerprintOf(ISSUER));
});

for (const [loss, lose] of Object.entries<(shard: BareShard) => unknown>({
  'its rule was removed': (shard) => shard.store({ [RULE]: null }),
  'its token was removed': (shard) => shard.store({ [`token/${TOKEN_ID}`]: null }),
  'the revocation of its token has arrived': ({ state }) => markRevoked(state, TOKEN_ID),
})) {
  t.test(`an admitted change is refused if ${loss} meanwhile`, async (t) => {
    const shard = secured();
    t.equal(disableAsAnn(shard, { byTokenId: TOKEN_ID }), 'OK');
    lose(shard);
    t.equal(disableAsAnn(shard, { byTokenId: TOKEN_ID }), 'FORBIDDEN');
    t.equal(shard.journal.length, 1);
  });
}

t.test('a credential counts only for the next operation of the same entry', async (t) => {
  const shard = secured();
  disableAsAnn(shard, { byTokenId: TOKEN_ID });
  disableAsAnn(shard);
  shard.nextEntry();
  disableAsAnn(shard);
  disableAsAnn(shard);
  const usesToken = shard.journal.map(({ authority }) => `token/${TOKEN_ID}` in authority);
  t.strictSame(usesToken, [true, false, false, false]);
});
