/** A client certificate that has expired, or is of another CA, gives no access. */
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { validFor } from '../../../src/ops/certificates/issue.js';
import { ask, open, TestCa } from '../harness/tls.js';
import { waitFor } from '../harness/wait-for.js';
import { ca, LONG, start, trusting, why } from './ageing-cluster.js';

t.test(
  'a client certificate’s expiry ends its connections, and a renewal spares the lease',
  async (t) => {
    const { endpoints, passDays, urlOf } = await start(t, 1);
    const expiring = await ca.client('shop', validFor(1));
    let current = expiring;
    await using renewed = await connect({ endpoints, tls: async () => current });
    await using stale = await connect({ endpoints, tls: expiring });
    await renewed.auth.setPrincipal('shop', { roles: ['admin'] }, why);
    const { token: authToken } = await renewed.auth.createToken('shop', {}, why);
    await renewed.auth.enable({}, why);
    await using withToken = await connect({ endpoints, tls: expiring, authToken });
    const lease = await renewed.acquire('held', LONG);
    const stream = await open(`${urlOf(1)}/v1/watch?prefix=a`, expiring);
    t.equal(stream.on('error', String).resume().statusCode, 200);
    current = await ca.client('shop');
    passDays(2);
    await waitFor('the connections to end', () => {
      return (
        stream.destroyed && [renewed, stale].every((each) => each.counters.connectionsLost > 0)
      );
    });
    await withToken.get('held');
    t.equal(withToken.counters.connectionsLost, 0, 'a token does not depend on the certificate');
    await t.rejects(stale.get('held'), { code: 'UNAUTHENTICATED' });
    await t.resolves(lease.renew());
  },
);

t.test('a token takes precedence over a certificate that is not accepted', async (t) => {
  const { cluster, endpoints, urlOf } = await start(t, 1);
  await using first = await connect({ endpoints });
  await first.auth.setPrincipal('root', { roles: ['admin'] }, why);
  const { token } = await first.auth.createToken('root', {}, why);
  const tls = { ...(await (await TestCa.create()).client('root')), ...trusting };
  await using root = await connect({ endpoints, tls, authToken: token });
  await root.auth.grant('guest', { verbs: ['read'], wide: true }, why);
  await root.auth.enable({ anonymousRole: 'guest' }, why);
  t.equal((await root.auth.whoAmI()).principal, 'root');
  await t.rejects(connect({ endpoints, tls }), /certificate was not accepted/);
  await t.rejects(connect({ endpoints, tls, authToken: 'wrong' }), { code: 'UNAUTHENTICATED' });
  const statuses = [];
  for (const given of [token, 'wrong', undefined]) {
    statuses.push((await ask(`${urlOf(1)}/v1/auth/whoami`, tls, undefined, given)).status);
  }
  t.strictSame(statuses, [200, 401, 401]);
  await waitFor('the cause in the log', () => cluster.output(1).includes('UNABLE_TO_VERIFY'));
});
