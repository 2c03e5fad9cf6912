/** Which JSON Web Tokens and key sets a node accepts, and which binding a token's claims find. */
import { generateKeyPairSync } from 'node:crypto';
import t from 'tap';
import { type BindingRecord, bindingName } from '../../../src/core/locks/access/records.js';
import { readKeySet } from '../../../src/net/key-set.js';
import { Bindings } from '../../../src/replica/access/bindings.js';
import type { IssuerKeys } from '../../../src/server/security/workloads/issuer-keys.js';
import { RemoteKeys, urlFault } from '../../../src/server/security/workloads/remote-keys.js';
import { WorkloadTokens } from '../../../src/server/security/workloads/workload-tokens.js';
import { serveKeys, TERMS, TestIssuer } from '../../cluster/harness/issuer.js';

const NOW_S = 1_800_000_000;
const HOUR_MS = 3_600_000;
const issuer = new TestIssuer();

function verifierOf({ jwks }: { jwks: string }) {
  const issuers = new Map([['test', { ...TERMS, jwks, jwksUrl: '' }]]);
  const options = { dataDirectory: '', issuers: () => issuers, unixMs: () => NOW_S * 1_000 };
  const verifier = new WorkloadTokens({ ...options, onKeysChanged: String });
  return (token: string) => verifier.check(Buffer.from(token), token)!;
}

async function verdictOf(signed: ReturnType<ReturnType<typeof verifierOf>>) {
  if (signed.isPending) await new Promise<void>((resolve) => signed.onSettled(resolve));
  return signed.verified?.claims['sub'] ?? signed.result;
}

t.test('each family of algorithms is verified, once for a token', async (t) => {
  for (const alg of ['RS256', 'PS256', 'ES256', 'EdDSA']) {
    const own = new TestIssuer(alg);
    const check = verifierOf(own);
    const token = own.token('job', { aud: ['other', 'holdfast'], nbf: NOW_S + 60 });
    t.equal(await verdictOf(check(token)), 'job', alg);
    t.equal(check(token).isPending, false);
    t.equal(await verdictOf(check(own.token('job', {}, { kid: undefined }))), 'job');
    const { kid, jwk } = issuer;
    t.equal(await verdictOf(check(issuer.token('job', {}, { kid: own.kid, jwk }))), 'signature');
    t.equal(await verdictOf(check(issuer.token('job', {}, { kid, jwk }))), 'unknown_key');
  }
});

t.test('EdDSA and Ed25519 name one algorithm, and any other name limits a key', async (t) => {
  const own = new TestIssuer('EdDSA');
  for (const [ofKey, ofToken, verdict] of [
    ['EdDSA', 'Ed25519', 'job'],
    ['Ed25519', 'EdDSA', 'job'],
    ['ES256', 'EdDSA', 'signature'],
  ] as const) {
    const check = verifierOf({ jwks: JSON.stringify({ keys: [{ ...own.jwk, alg: ofKey }] }) });
    t.equal(await verdictOf(check(own.token('job', {}, { alg: ofToken }))), verdict, ofKey);
  }
});

t.test('these tokens are refused without a signature check', async (t) => {
  const check = verifierOf(issuer);
  const refused = {
    expired: [issuer.token('a', { exp: NOW_S })],
    not_yet_valid: [issuer.token('a', { nbf: NOW_S + 61 })],
    audience: ['holdfast2', undefined, [['holdfast']]].map((aud) => issuer.token('a', { aud })),
    issuer: [issuer.token('a', { iss: `${TERMS.issuer}/` })],
    algorithm: [
      ...['none', 'HS256'].map((alg) => issuer.token('a', {}, { alg })),
      issuer.token('a').replace(/[^.]*$/, ''),
    ],
    oversized: [issuer.token('a'.repeat(7_000))],
    malformed: ['a.b.c', '.', ...[undefined, null, '5e9'].map((exp) => issuer.token('a', { exp }))],
  };
  for (const [fault, tokens] of Object.entries(refused)) {
    for (const token of tokens) t.equal(check(token).result, fault);
  }
});

t.test('the number of checks in progress is bounded', async (t) => {
  const [check, token] = [verifierOf(issuer), issuer.token('job')];
  const verdicts = await Promise.all(Array.from({ length: 1_025 }, () => verdictOf(check(token))));
  t.strictSame(verdicts.slice(-2), ['job', 'overloaded']);
});

t.test('private, symmetric and weak keys are refused, and so are unsafe URLs', async (t) => {
  const read = (...keys: unknown[]) => readKeySet(`\ufeff${JSON.stringify({ keys }, null, 2)}`);
  const weak = generateKeyPairSync('rsa', { modulusLength: 1_024 }).publicKey;
  t.match(read(issuer.jwk, issuer.pair.privateKey.export({ format: 'jwk' })), /private/);
  t.match(read({ kty: 'oct', k: 'c2VjcmV0' }), /symmetric/);
  t.match(read(weak.export({ format: 'jwk' }), { ...issuer.jwk, use: 'enc' }), /no signing key/);
  t.equal(read(null, { kty: 'later' }, issuer.jwk).length, 1);
  for (const url of ['http://a.test/k', 'file:///k', 'https://u:p@a.test/', 'a.test'])
    t.not(urlFault(url), '', url);
  t.strictSame(['https://a.test/k', 'http://[::1]:80/'].map(urlFault), ['', '']);
});

t.test('a bad answer replaces no stored key, and a redirect is not followed', async (t) => {
  const provider = await serveKeys(t, issuer.jwks);
  const file = `${t.testdir()}/keys.json`;
  const answers = [
    [200, issuer.jwks, /^$/],
    [302, '', /status 302/],
    [200, '<html>', /not JSON/],
    [200, '{}', /not a JSON Web Key Set/],
    [200, ' '.repeat(300_000), /exceeds/],
  ] as const;
  for (const [status, body, fault] of answers) {
    Object.assign(provider, { status, body });
    const source = new RemoteKeys(provider.url, file, String, Date.now);
    await source.refresh();
    t.match(source.fault, fault);
    t.equal(source.keys[0]?.jwk.kid, issuer.kid);
  }
  t.strictSame([...provider.paths], ['/keys']);
});

t.test(
  'a provider can withdraw all its keys, and a restart does not bring them back',
  async (t) => {
    const provider = await serveKeys(t, '');
    const file = `${t.testdir()}/keys.json`;
    for (const keys of [[], [{ ...issuer.jwk, use: 'x509-svid' }]]) {
      provider.body = issuer.jwks;
      await new RemoteKeys(provider.url, file, String, Date.now).refresh();
      provider.body = JSON.stringify({ keys });
      let changes = 0;
      const source = new RemoteKeys(provider.url, file, () => ++changes, Date.now);
      await source.refresh();
      t.strictSame([source.keys, source.fault, source.isWithdrawn, changes], [[], '', true, 1]);
      t.strictSame(new RemoteKeys(provider.url, file, String, Date.now).keys, []);
    }
  },
);

t.test('a SPIFFE trust bundle gives its keys for tokens, and not those of its CAs', async (t) => {
  const ca = new TestIssuer();
  const keys = [
    { ...ca.jwk, use: 'x509-svid' },
    { ...issuer.jwk, use: 'jwt-svid' },
  ];
  const check = verifierOf({ jwks: JSON.stringify({ keys, spiffe_sequence: 1 }) });
  t.equal(await verdictOf(check(issuer.token('spiffe://a/b'))), 'spiffe://a/b');
  t.equal(await verdictOf(check(ca.token('spiffe://a/b'))), 'unknown_key');
  t.match(readKeySet(JSON.stringify({ keys: [keys[0]] })), /"use" must be sig or jwt-svid/);
});

t.test('an exact binding wins, and then the longest prefix', async (t) => {
  const records: BindingRecord[] = [
    { principal: 'wide', issuer: 'k', claim: 'sub', value: 'a:', byPrefix: true },
    { principal: 'narrow', issuer: 'k', claim: 'sub', value: 'a:b:', byPrefix: true },
    { principal: 'group', issuer: 'k', claim: '/x~1y/groups', value: '7', byPrefix: false },
    { principal: 'uri', issuer: '', claim: '', value: 's://a', byPrefix: false },
  ];
  const bindings = new Bindings(new Map(records.map((each) => [bindingName(each), each])));
  const claims = [
    { sub: 'a:c' },
    { sub: 'a:b:c' },
    { sub: 'a:b:c', 'x/y': { groups: [{}, 7] } },
    { sub: 'a' },
    { sub: 's://a' },
  ];
  t.strictSame(
    claims.map((each) => bindings.ofClaims(['k'], each)?.principal ?? ''),
    ['wide', 'narrow', 'group', '', ''],
  );
  t.equal(bindings.ofClaims(['other'], { sub: 'a:c' }), undefined);
  t.strictSame(
    ['a:c s://a', 's://ab'].map((uris) => bindings.ofUris(uris)?.principal ?? ''),
    ['uri', ''],
  );
});

t.test('keys that cannot be fetched stay in use, and their age survives a restart', async (t) => {
  const provider = await serveKeys(t, issuer.jwks);
  const issuers = new Map([['test', { ...TERMS, jwks: '', jwksUrl: provider.url }]]);
  const dataDirectory = t.testdir();
  let nowMs = NOW_S * 1_000;
  const start = () => {
    const options = { dataDirectory, issuers: () => issuers, unixMs: () => nowMs };
    const verifier = new WorkloadTokens({ ...options, onKeysChanged: String });
    t.teardown(() => verifier.close());
    const keys: IssuerKeys = Reflect.get(verifier, 'keys');
    return { verifier, fetch: () => keys.of(issuers.get('test')!).refresh!() };
  };
  await start().fetch();
  nowMs += HOUR_MS;
  await start().fetch();
  provider.status = 500;
  nowMs += 48 * HOUR_MS;
  const { verifier, fetch } = start();
  await fetch();
  t.equal(verifier.keysAgeMs, 48 * HOUR_MS, 'counted from the last good fetch');
  t.strictSame(verifier.statusOf(issuers.get('test')!).keyIds, [issuer.kid]);
  provider.status = 200;
  const again = start();
  await again.fetch();
  t.equal(again.verifier.keysAgeMs, 0);
});
