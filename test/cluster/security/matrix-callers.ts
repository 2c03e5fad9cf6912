/** The callers of the matrix: one for each verb, and those with all, none or no rights. */

import { Commands } from '../../../src/schema/commands.js';
import { GRANTABLE_VERBS } from '../../../src/schema/verbs.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import type { Cluster } from '../harness/cluster.js';
import { TERMS, TestIssuer } from '../harness/issuer.js';
import type { Pem } from '../harness/tls.js';
import { INCLUDED_IN, NAME_VERBS } from './expected-verbs.js';
import type { Operator } from './operator.js';
import { Wire } from './wire.js';

/** A verb for names is granted under `in/` only. */
export const PLACES = ['in/', 'out/'] as const;
export type Place = (typeof PLACES)[number];

/**
 * Each caller has used this request id for something else, so a command that passes authorization
 * ends in REQUEST_MISMATCH and changes nothing.
 */
export const USED_ID = 'used';
export const UNKNOWN_ID = new Uint8Array(16).fill(9);
const HOUR_MS = 3_600_000;
export const MATRIX_SETTINGS = {
  resultRetentionMs: HOUR_MS,
  leaseTtlMsDefault: HOUR_MS,
  sessionTtlMsDefault: HOUR_MS,
};

export interface MatrixCaller {
  readonly name: string;
  readonly token: string | null;
  /** Its client certificate; absent for plain text. */
  readonly tls?: Pem;
  /** Null for a caller that is not authenticated. */
  readonly verbs: readonly string[] | null;
  readonly isAdmin: boolean;
  /** What it was granted before its rights were narrowed. */
  readonly session: Uint8Array;
  readonly secret: Uint8Array;
  readonly leases: Readonly<Record<Place, Uint8Array>>;
}

export type Verdict = 'allowed' | 'forbidden' | 'unauthenticated';

/** @param place null for a request that names no lock */
export function expectedVerdict(caller: MatrixCaller, verb: string, place: Place | null): Verdict {
  const { verbs, isAdmin } = caller;
  if (verb === 'probe') return 'allowed';
  if (verbs === null || verb === 'link') return 'unauthenticated';
  if (verb === '-') return 'forbidden';
  if (verb === 'self' || isAdmin) return 'allowed';
  const grants = (own: string): boolean =>
    (own === verb || INCLUDED_IN[verb]?.includes(own) === true) &&
    (place !== 'out/' || !NAME_VERBS.includes(own));
  return verbs.some(grants) ? 'allowed' : 'forbidden';
}

async function named(cluster: Cluster, operator: Operator, name: string, verbs: string[]) {
  const token = await operator.principal(name, 'setup');
  const wire = Wire.tcp(cluster.endpoint(await cluster.leader()));
  await wire.hello(token);
  const opened = await wire.call(operationOf(Commands.SessionOpen, {}, { request: 'open' }));
  const [session, secret] = opened.fields as [Uint8Array, Uint8Array];
  const acquire = async (place: Place) => {
    const operation = operationOf(Commands.Acquire, { name: place + name }, { request: place });
    return (await wire.call(operation)).fields[0] as Uint8Array;
  };
  const leases = { 'in/': await acquire('in/'), 'out/': await acquire('out/') };
  await wire.call(operationOf(Commands.Release, { lease: session }, { request: USED_ID }));
  wire.close();
  for (const verb of verbs)
    await operator.grant(name, verb, NAME_VERBS.includes(verb) ? 'in/' : '');
  const isAdmin = name === 'administrator';
  const roles = isAdmin ? 'admin' : verbs.length === 0 ? '' : name;
  await operator.change(`/v1/auth/principals/${name}`, { roles });
  return { name, token, verbs, isAdmin, session, secret, leases };
}

/** Turns authentication on and creates the callers. */
export async function matrixCallers(cluster: Cluster, operator: Operator): Promise<MatrixCaller[]> {
  await operator.grant('setup', 'lock');
  await operator.enable();
  const callers = await Promise.all([
    ...GRANTABLE_VERBS.map((verb) => named(cluster, operator, `only-${verb}`, [verb])),
    named(cluster, operator, 'administrator', []),
    named(cluster, operator, 'no-role', []),
  ]);
  const revoked = await operator.change('/v1/auth/principals/administrator/tokens');
  await operator.change(`/v1/auth/tokens/${revoked.token_id}/revoke`);
  const removed = await operator.principal('removed', 'admin');
  await operator.change('/v1/auth/principals/removed/remove');
  await operator.applied();
  const tokens = { none: null, unknown: 'hf_unknown', revoked: revoked.token, removed };
  const strangers = Object.entries(tokens).map(([name, token]) => {
    return { ...callers.at(-2)!, name: `token ${name}`, token, verbs: null };
  });
  return [...callers, ...strangers];
}

/** The same principals with JSON Web Tokens, and callers whose tokens are not valid. */
export async function workloadCallers(
  operator: Operator,
  callers: readonly MatrixCaller[],
): Promise<MatrixCaller[]> {
  const issuer = new TestIssuer();
  await operator.change('/v1/auth/issuers/ci', { ...TERMS, jwks: issuer.jwks });
  const known = callers.filter(({ verbs }) => verbs !== null);
  for (const { name: value } of known) {
    await operator.change(`/v1/auth/principals/${value}/bind`, { issuer_name: 'ci', value });
  }
  await operator.applied();
  const tokens = {
    expired: issuer.token('administrator', { exp: 1 }),
    'for another audience': issuer.token('administrator', { aud: 'other' }),
    unsigned: issuer.token('administrator', {}, { alg: 'none' }),
    forged: new TestIssuer().token('administrator', {}, { kid: issuer.kid }),
    unbound: issuer.token('root'),
  };
  return [
    ...known.map((caller) => ({ ...caller, token: issuer.token(caller.name) })),
    ...Object.entries(tokens).map(([name, token]) => ({ ...known[0]!, name, token, verbs: null })),
  ];
}
