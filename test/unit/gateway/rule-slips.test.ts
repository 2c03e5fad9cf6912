/** HTTP refuses a slip in a rule, unless the caller confirms it. */
import t from 'tap';
import { TERMS, TestIssuer } from '../../cluster/harness/issuer.js';
import { loneGateways } from './lone-gateways.js';

const WHY = { actor: 'ops', reason: 'a test' };
const CI = { issuer_name: 'ci' };
const more = (claim: string, value: string, by_prefix = false) => ({
  more_claims: JSON.stringify([{ claim, value, by_prefix }]),
});

/** A path, a body, and the option that it needs. They run in this order. */
const RULES: readonly (readonly [string, object, ('wide' | 'literal')?])[] = [
  ['auth/roles/a/grant', { verbs: 'lock' }, 'wide'],
  ['auth/roles/a/grant', { verbs: 'status, read', prefix: '' }, 'wide'],
  ['auth/roles/a/grant', { verbs: 'lock', prefix: 'jobs' }, 'wide'],
  ['auth/roles/a/grant', { verbs: 'lock', prefix: 'café' }, 'wide'],
  ['auth/roles/a/grant', { verbs: 'lock', prefix: 'jobs/*/' }, 'wide'],
  ['auth/roles/a/grant', { verbs: 'lock', prefix: 'jobs:' }],
  ['auth/roles/a/grant', { verbs: 'backup,metrics' }],
  ['auth/roles/a/revoke', { verbs: 'lock', prefix: 'jobs/*/' }],
  ['auth/roles/a/revoke', {}],
  ['auth/principals/w/bind', { value: 'spiffe://a/b', by_prefix: true }, 'wide'],
  ['auth/principals/w/bind', { ...CI, value: 'repo:shop', by_prefix: true }, 'wide'],
  ['auth/principals/w/bind', { ...CI, value: 'repo:shop/*' }, 'wide'],
  ['auth/principals/w/bind', { ...CI, value: 'a', ...more('ref', 'main', true) }, 'wide'],
  ['auth/principals/w/unbind', { ...CI, value: 'repo:shop/*' }],
  ['auth/principals/x/bind', { ...CI, claim: 'repository_id', value: '1' }],
  ['auth/principals/x/bind', { ...CI, claim: 'repository_id', value: '2' }],
  ['auth/principals/x/bind', { ...CI, claim: 'ref', value: 'main' }, 'wide'],
  ['auth/principals/x/bind', { ...CI, claim: 'ref', value: 'main' }],
  ['auth/principals/x/bind', { ...CI, claim: 'ref', value: 'b', ...more('repository_id', '3') }],
  ['auth/principals/x/bind', { ...CI, claim: 'repository_id', value: '4' }, 'wide'],
  ['auth/principals/x/bind', { value: 'spiffe://a/x' }],
  ['admin/disable', { name: 'jobs/*' }, 'literal'],
  ['admin/disable', { name: '*' }, 'literal'],
  ['admin/disable', { name: 'jobs/' }, 'literal'],
  ['admin/disable', { prefix: 'jobs/*' }, 'literal'],
  ['admin/disable', { prefix: 'jobs/' }],
  ['admin/enable', { prefix: 'jobs/*' }],
  ['policies', { prefix: 'jobs/*', ttl_ms_max: 60_000 }, 'literal'],
  ['policies', { prefix: 'jobs/*' }],
  ['quotas', { scope: 'lock', subject: 'jobs/*', rate: 5 }, 'literal'],
  ['quotas', { scope: 'lock', subject: 'jobs/*' }],
  ['quotas', { scope: 'tenant', subject: '*', leases: 5 }],
];

t.test('each slip needs its option, and lifting a rule needs none', async (t) => {
  const { main, ask } = await loneGateways(t);
  const post = (path: string, body: object) =>
    ask(main, `POST /v1/${path}?shard=main`, { ...body, ...WHY });
  await post('auth/issuers/ci', { ...TERMS, jwks: new TestIssuer().jwks });
  for (const name of 'wx') await post(`auth/principals/${name}`, {});
  for (const [path, body, option] of RULES) {
    const what = `${path} ${JSON.stringify(body)}`;
    if (option !== undefined) {
      const { error } = await post(path, body);
      t.match(`${error?.code} ${error?.message}`, RegExp(`^BAD_REQUEST .*${option}: true$`), what);
    }
    const { error } = await post(path, { ...body, ...(option && { [option]: true }) });
    t.equal(error?.message, undefined, what);
  }
});
