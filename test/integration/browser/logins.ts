/** Turns authentication on for a cluster of the harness, and logs pages in. */
import type { Page } from 'playwright-core';
import type { Test } from 'tap';
import { connect, type Verb } from '../../../src/client/index.js';
import type { Cluster } from '../../cluster/harness/cluster.js';

export const WHY = { actor: 'ops', reason: 'a test' };

export async function logIn(page: Page, token: string): Promise<void> {
  await page.locator('#token').fill(token);
  await page.keyboard.press('Enter');
}

/** The client of the principal `root` ends with the test. */
export async function enableAuth(t: Test, { endpoints }: Cluster) {
  let rootToken = 'none-yet';
  const root = await connect({ endpoints, authToken: () => rootToken });
  t.teardown(() => root.close());
  await root.auth.setPrincipal('root', { roles: ['admin'] }, WHY);
  rootToken = (await root.auth.createToken('root', {}, WHY)).token;
  await root.auth.enable({}, WHY);
  const tokenWith = async (name: string, verbs: readonly Verb[], prefix = ''): Promise<string> => {
    await root.auth.grant(name, prefix === '' ? { verbs, wide: true } : { verbs, prefix }, WHY);
    await root.auth.setPrincipal(name, { roles: [name] }, WHY);
    return (await root.auth.createToken(name, {}, WHY)).token;
  };
  return { root, rootToken, tokenWith };
}
