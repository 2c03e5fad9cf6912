/** An issuer of JSON Web Tokens for tests. It signs without the library that the nodes use. */
import { constants, generateKeyPairSync, randomUUID, sign } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import type { AddressInfo } from 'node:net';

export const TERMS = { issuer: 'https://issuer.test', audience: 'holdfast' };

function keysFor(alg: string) {
  if (alg === 'EdDSA') return generateKeyPairSync('ed25519');
  if (alg === 'ES256') return generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return generateKeyPairSync('rsa', { modulusLength: 2_048 });
}

export class TestIssuer {
  readonly kid = randomUUID();
  readonly pair;

  constructor(private readonly alg = 'ES256') {
    this.pair = keysFor(alg);
  }

  get jwk(): object {
    return { ...this.pair.publicKey.export({ format: 'jwk' }), kid: this.kid };
  }

  get jwks(): string {
    return JSON.stringify({ keys: [this.jwk] });
  }

  /** By default it expires in the year 2100. */
  token(sub: string, claims: object = {}, header: object = {}): string {
    const { alg, kid } = this;
    const all = { iss: TERMS.issuer, aud: TERMS.audience, sub, exp: 4_102_444_800, ...claims };
    const parts = [{ alg, kid, ...header }, all].map((part) => Buffer.from(JSON.stringify(part)));
    const signed = parts.map((part) => part.toString('base64url')).join('.');
    const padding = alg === 'PS256' && { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: 32 };
    const key = { key: this.pair.privateKey, dsaEncoding: 'ieee-p1363', ...padding } as const;
    const signature = sign(alg === 'EdDSA' ? null : 'sha256', Buffer.from(signed), key);
    return `${signed}.${signature.toString('base64url')}`;
  }
}

/** Serves a key set on loopback. A test changes `status` and `body`. */
export async function serveKeys(test: { teardown(end: () => void): unknown }, body: string) {
  const provider = { url: '', status: 200, body, paths: new Set<string | undefined>() };
  const server = http.createServer((request, response) => {
    provider.paths.add(request.url);
    response.writeHead(provider.status, { location: '/elsewhere' }).end(provider.body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  test.teardown(() => server.close().closeAllConnections());
  provider.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/keys`;
  return provider;
}
