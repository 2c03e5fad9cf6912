/** Bindings with several claims, and what operators are told about bindings and principals. */
import t from 'tap';
import { alternativeWarnings, outranked } from '../../../../src/cli/access/binding-cautions.js';
import { bindingOf } from '../../../../src/client/access/workloads.js';
import { bindingName } from '../../../../src/core/locks/access/records.js';
import { Bindings } from '../../../../src/replica/access/bindings.js';
import { SignedToken } from '../../../../src/replica/base/signed-token.js';
import type { Top } from '../../../../src/replica/read/top.js';
import { packConditions } from '../../../../src/schema/binding-claims.js';
import { Commands } from '../../../../src/schema/commands.js';
import type { Json } from '../../../../src/views/event-json.js';
import { fc } from '../../../repo/fast-check.js';
import { LoneLeader, outcomeOf } from './lone-leader.js';

const REPOSITORY = { subject: 'worker', issuerName: 'ci', claim: 'repository', value: 'shop/ä' };
const MAIN = '[{"claim":"ref","value":"main"}]';

/** A token is its claims as JSON, and its signature is always right. */
function withIssuer() {
  const node = new LoneLeader();
  const changed: string[] = [];
  const check = (token: Uint8Array) => {
    const claims = { exp: 4e9, ...JSON.parse(`${Buffer.from(token)}`) };
    const { issuers } = node.replica.access;
    return new SignedToken({ issuers, key: '', claims, expiryMs: 4e12 });
  };
  const statusOf = () => ({ keyIds: [], fault: '' });
  node.port = {
    verifier: { check, statusOf, hasKey: () => true, sourceFault: () => null, onRefused: String },
    onPrincipalChanged: (before, now) => changed.push(`${before} ${now}`),
  };
  node.log.length = 0;
  node.start(false);
  node.lead();
  node.enable();
  node.change(Commands.IssuerSet, { subject: 'ci', issuer: 'i', audience: 'a', jwks: 'k' });
  for (const name of ['worker', 'other']) node.principal(name);
  const logIn = (claims: object) => node.connect(JSON.stringify(claims));
  const whoIs = (claims: object) => logIn(claims).connection.identity.name;
  const listed = () =>
    (node.ask(Commands.Bindings).fields[0] as { bindings: Json[] }).bindings.map(bindingOf);
  return { node, changed, logIn, whoIs, listed };
}

t.test('a token must match every claim of a binding, in whatever order they came', async (t) => {
  const { node, whoIs, listed } = withIssuer();
  node.change(Commands.BindingSet, { ...REPOSITORY, moreClaims: MAIN });
  const good = { repository: 'shop/ä', ref: 'main' };
  t.equal(whoIs(good), 'worker');
  for (const claims of [{ ...good, ref: 'dev' }, { ...good, repository: 'a' }, { ref: 'main' }]) {
    t.not(whoIs(claims), 'worker');
  }
  t.strictSame(listed()[0]?.claims, [
    { claim: 'ref', value: 'main', byPrefix: false },
    { claim: 'repository', value: 'shop/ä', byPrefix: false },
  ]);
  t.equal(outcomeOf(node.ask(Commands.BindingRemove, REPOSITORY)), 'BAD_REQUEST value');
  const moreClaims = '[{"value": "shop/\\u00e4", "claim": "repository"}]';
  node.change(Commands.BindingRemove, { ...REPOSITORY, claim: 'ref', value: 'main', moreClaims });
  t.strictSame(listed(), []);
});

t.test('a tool that knows one claim copies a binding with all its claims', async (t) => {
  const [from, to] = [withIssuer(), withIssuer()];
  from.node.change(Commands.BindingSet, { ...REPOSITORY, moreClaims: MAIN });
  to.node.change(Commands.BindingSet, { subject: 'worker', ...from.listed()[0]?.binding });
  t.strictSame(to.listed(), from.listed());
  t.equal(to.whoIs({ repository: 'shop/ä', ref: 'main' }), 'worker');
  t.not(to.whoIs({ repository: 'shop/ä' }), 'worker');
});

t.test('bad further claims bind nothing', async (t) => {
  const { node, listed } = withIssuer();
  const items = [
    ...['{"claim":"a"}', '{"claim":"a","value":""}', '{"claim":"a","value":true}', 'null'],
    ...['{"claim":"a","value":"b","prefix":true}', '{"claim":"a","value":"b","by_prefix":1}'],
    ...['\\u001b', '\\ud800', 'x'.repeat(500)].map((value) => `{"claim":"a","value":"${value}"}`),
  ];
  for (const moreClaims of ['ref=main', '{}', ...items.map((item) => `[${item}]`)]) {
    const reply = node.ask(Commands.BindingSet, { ...REPOSITORY, moreClaims });
    t.equal(outcomeOf(reply), 'BAD_REQUEST more_claims', moreClaims.slice(0, 50));
  }
  const uri = { subject: 'worker', value: 'spiffe://a/b', moreClaims: MAIN };
  t.equal(outcomeOf(node.ask(Commands.BindingSet, uri)), 'BAD_REQUEST more_claims');
  t.strictSame(listed(), []);
});

t.test('booleans and numbers match as they are written in JSON', async (t) => {
  const { node, whoIs } = withIssuer();
  const values = ['true', 'false', '1.5', '-7', '9007199254740992', 'null'];
  for (const value of values) node.change(Commands.BindingSet, { ...REPOSITORY, value });
  const matching = values.filter((each) => whoIs({ repository: JSON.parse(each) }) === 'worker');
  t.strictSame(matching, values.slice(0, 4));
});

t.test('the index finds a binding with the most claims among all that match', async (t) => {
  const text = fc.constantFrom('a', 'ab', 'b');
  const condition = fc.record({
    claim: fc.constantFrom('x', 'y', 'z'),
    value: text,
    byPrefix: fc.boolean(),
  });
  const set = fc.uniqueArray(condition, { minLength: 1, selector: (each) => JSON.stringify(each) });
  const token = fc.record({ x: text, y: text, z: fc.array(text, { maxLength: 2 }) });
  const property = fc.property(fc.array(set), token, (sets, claims) => {
    const records = sets.map((each, at) => ({
      principal: `${at}`,
      issuer: 'i',
      ...packConditions(each),
    }));
    const index = new Bindings(new Map(records.map((each) => [bindingName(each), each])));
    const matching = sets.filter((each) =>
      each.every(({ claim, value, byPrefix }) =>
        [claims[claim]].flat().some((own) => (byPrefix ? own.startsWith(value) : own === value)),
      ),
    );
    const found = sets[Number(index.ofClaims(['i'], claims)?.principal)];
    if (found === undefined) return matching.length === 0;
    return matching.includes(found) && matching.every(({ length }) => length <= found.length);
  });
  t.doesNotThrow(() => fc.assert(property, { numRuns: 500 }));
});

t.test('alternatives with different claims, and outranked bindings, are reported', async (t) => {
  const { node, changed, logIn, listed } = withIssuer();
  for (const value of ['shop/', 'bank/']) {
    node.change(Commands.BindingSet, { ...REPOSITORY, value, byPrefix: true });
  }
  t.strictSame(alternativeWarnings(listed()), []);
  const losersOf = (value: string, byPrefix: boolean) => {
    const binding = { issuerName: 'ci', claim: 'repository', value, byPrefix };
    return outranked({ principal: 'other', binding }, listed()).map((each) => each.binding.value);
  };
  t.strictSame([losersOf('shop/a', false), losersOf('s', true)], [['shop/'], []]);
  logIn({ repository: 'shop/ä' });
  node.change(Commands.BindingSet, { ...REPOSITORY, subject: 'other' });
  t.strictSame(changed, ['worker other']);
  node.change(Commands.BindingSet, { ...REPOSITORY, claim: 'ref', value: 'main' });
  t.match(
    alternativeWarnings(listed()).join(),
    /worker at ci are alternatives.*repository, or ref/,
  );
});

t.test('top names principals only on the locks that the caller may audit', async (t) => {
  const node = new LoneLeader().enable();
  for (const name of ['ann', 'bob'])
    node.connect(node.principal(name)).call(node.acquire(`${name}/a`));
  node.change(Commands.RoleGrant, { subject: 'viewer', verbs: 'inventory' });
  const viewer = node.connect(node.principal('viewer', 'viewer'));
  const named = () => (node.ask(Commands.Top, {}, viewer).fields[0] as Top).principals;
  t.strictSame(named(), []);
  node.change(Commands.RoleGrant, { subject: 'viewer', verbs: 'audit', rulePrefix: 'ann/' });
  t.strictSame(named(), [['ann', 1]]);
});
