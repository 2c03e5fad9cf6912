/**
 * Apply accepts or refuses a change by these words and bounds, so an old log replays alike only
 * while they stay as they are (I11). A new one must be refused below the feature level that adds
 * it.
 */
import t from 'tap';
import { QUOTA_SCOPES } from '../../../../src/core/locks/access/records.js';
import { reservesOf } from '../../../../src/core/locks/dedup/reserve.js';
import { COMMAND_ROWS } from '../../../../src/schema/commands.js';
import { SETTING_RANGES } from '../../../../src/schema/settings.js';
import { GRANTABLE_VERBS, VERB_ROWS } from '../../../../src/schema/verbs.js';

t.test('the vocabulary of feature level 4 is fixed', async (t) => {
  t.equal(
    GRANTABLE_VERBS.filter((verb) => VERB_ROWS[verb].level === undefined).join(' '),
    'lock read list watch report audit force disable status metrics inventory expire members ' +
      'scrub backup settings auth',
  );
  const all = 'rate,leases,waits,sessions,watches,results,connections';
  t.strictSame(
    Object.entries(QUOTA_SCOPES).map(([scope, limits]) => `${scope} ${limits}`),
    [`principal ${all}`, `tenant ${all}`, 'address rate,watches,connections', 'lock rate,waits'],
  );
  t.equal(Object.keys(SETTING_RANGES).length, 18);
  const logged = COMMAND_ROWS.filter(({ isLogged, level }) => isLogged && level <= 4);
  t.equal(logged.map(({ number }) => reservesOf(number)).join(''), '2110111003333000333333333331');
  const primitives = COMMAND_ROWS.filter(({ isLogged, level }) => isLogged && level === 6);
  t.strictSame(
    primitives.map(({ name, number }) => `${name} ${reservesOf(number)}`),
    ['session_take_over 1', 'upgrade 0', 'downgrade 1', 'policy_set 3'],
  );
});
