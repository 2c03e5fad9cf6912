/** Turns authentication on in a local cluster, with one administrator whose token is returned. */
import type { AdminOptions, Client, ConnectOptions } from '../../client/index.js';
import { newToken, tokenIdOf } from '../../net/bearer-token.js';
import { ADMIN_ROLE } from '../../schema/verbs.js';

export const LOCAL_ADMINISTRATOR = 'admin';
const DEADLINE = { deadlineMs: 60_000 };

export interface AdministratorPlan extends Pick<ConnectOptions, 'endpoints' | 'tls'> {
  /** The actor in the audit stream. */
  readonly actor: string;
  /** If authentication is on: a temporary administrator, which is removed afterwards. */
  readonly temporary?: { readonly principal: string; readonly token: string } | undefined;
  /** The token of an earlier call. It is returned again if it is still valid. */
  readonly earlierToken?: string | undefined;
  /** Called with a new token before authentication is turned on. */
  readonly keep?: (token: string) => void;
  /** If true, a cluster without authentication is left as it is. */
  readonly isOptional?: boolean;
}

async function provideToken(
  client: Client,
  plan: AdministratorPlan,
  why: AdminOptions,
): Promise<string> {
  const { earlierToken } = plan;
  await client.auth.setPrincipal(LOCAL_ADMINISTRATOR, { roles: [ADMIN_ROLE] }, why);
  for await (const { id, principal, expiresAtMs } of client.auth.tokens(DEADLINE)) {
    const isLasting = principal === LOCAL_ADMINISTRATOR && expiresAtMs === null;
    if (isLasting && earlierToken !== undefined && id === tokenIdOf(earlierToken)) {
      return earlierToken;
    }
  }
  const { token } = await client.auth.createToken(LOCAL_ADMINISTRATOR, {}, why);
  plan.keep?.(token);
  return token;
}

/** Null if nothing was done. An anonymous role is kept. Rejects with the client's error. */
export async function setUpAdministrator(plan: AdministratorPlan): Promise<string | null> {
  const { connect } = await import('../../client/index.js');
  const { endpoints, tls, actor, temporary } = plan;
  // A cluster without authentication ignores the token. Giving one overrides the environment.
  let token = temporary?.token ?? newToken().token;
  const client = await connect({ endpoints, tls, authToken: () => token, ...DEADLINE });
  try {
    const why = { actor, reason: 'a local administrator', ...DEADLINE };
    const { isAuthEnabled } = await client.auth.status(DEADLINE);
    if (!isAuthEnabled && plan.isOptional === true) return null;
    token = await provideToken(client, plan, why);
    if (!isAuthEnabled) await client.auth.enable({}, why);
    else if (temporary !== undefined) await client.auth.removePrincipal(temporary.principal, why);
    return token;
  } finally {
    await client.close();
  }
}
