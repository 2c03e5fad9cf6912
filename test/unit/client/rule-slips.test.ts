/** The client refuses a slip in a rule, unless the caller confirms it. */
import t from 'tap';
import { messageWithHint } from '../../../src/ops/terminal/error-hints.js';
import { TERMS, TestIssuer } from '../../cluster/harness/issuer.js';
import { loneShards, WHO } from './shards/lone-shards.js';

t.test('each slip needs its option, and lifting a rule needs none', async (t) => {
  const { connect, run, fails } = loneShards();
  const { auth, admin, policies, quotas } = await connect();
  await run(auth.setIssuer('ci', { ...TERMS, jwks: new TestIssuer().jwks }, WHO));
  await run(auth.setPrincipal('w', {}, WHO));
  await run(auth.bind('w', { issuerName: 'ci', claim: 'repository_id', value: '1' }, WHO));
  const ref = { issuerName: 'ci', claim: 'ref', value: 'main' };
  const starred = { scope: 'lock', subject: 'jobs/*' } as const;
  const slips: readonly (readonly [string, (option: object) => Promise<unknown>])[] = [
    ['wide', (option) => auth.grant('a', { verbs: ['lock'], ...option }, WHO)],
    ['wide', (option) => auth.grant('a', { verbs: ['read'], prefix: '', ...option }, WHO)],
    ['wide', (option) => auth.grant('a', { verbs: ['lock'], prefix: 'jobs', ...option }, WHO)],
    ['wide', (option) => auth.grant('a', { verbs: ['lock'], prefix: 'jobs/*', ...option }, WHO)],
    ['wide', (option) => auth.bind('w', { value: 'spiffe://a', byPrefix: true, ...option }, WHO)],
    ['wide', (option) => auth.bind('w', { ...ref, ...option }, WHO)],
    ['literal', (option) => admin.disable({ name: 'jobs/', ...option }, WHO)],
    ['literal', (option) => admin.disable({ prefix: 'jobs/*', ...option }, WHO)],
    ['literal', (option) => policies.set('jobs/*', { ttlMsMax: 60_000, ...option }, WHO)],
    ['literal', (option) => quotas.set({ ...starred, ...option }, { rate: 5 }, WHO)],
  ];
  for (const [option, call] of slips) {
    const error = await fails(call({}), 'BAD_REQUEST');
    t.match(messageWithHint(error), RegExp(`add --${option}$`), 'the command names its flag');
    t.not(Object(await run(call({ [option]: true }))).revision, 0, 'only this call changes it');
  }
  for (const lift of [
    () => auth.revoke('a', { prefix: 'jobs/*' }, WHO),
    () => auth.unbind('w', ref, WHO),
    () => admin.enable({ prefix: 'jobs/*' }, WHO),
    () => policies.remove('jobs/*', WHO),
    () => quotas.remove(starred, WHO),
    () => auth.grant('backup', { verbs: ['backup'] }, WHO),
  ]) {
    t.not((await run(lift())).revision, 0);
  }
});
