/** Credential files for a principal that has its verbs only on one prefix. */
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Verb } from '../../src/client/access/auth-views.js';
import type { Client } from '../../src/client/index.js';
import { TestCa, writePem } from '../cluster/harness/tls.js';
import { type Sharded, WHY } from '../cluster/shards/sharded.js';
import { PATIENT } from './scene.js';

/** `withToken` and `withCertificate` are fields of the adapter's `connect`. */
export async function createTenant(
  { main }: Sharded,
  { auth }: Client,
  prefix: string,
  verbs: readonly Verb[] = ['lock'],
) {
  const principal = `app-${randomUUID()}`;
  const why = { ...WHY, ...PATIENT };
  await auth.grant(principal, { verbs, prefix, wide: true }, why);
  await auth.setPrincipal(principal, { roles: [principal], tenant: principal }, why);
  const directory = path.join(main.directory, principal);
  const pem = writePem(directory, await TestCa.read(main.certsDirectory).client(principal));
  const tokenFile = path.join(directory, 'token');
  const writeToken = async (): Promise<string> => {
    const { token } = await auth.createToken(principal, {}, why);
    writeFileSync(tokenFile, `${token}\n`);
    return token;
  };
  const first = await writeToken();
  return {
    principal,
    withToken: { ca_file: pem.ca, token_file: tokenFile },
    withCertificate: { ca_file: pem.ca, cert_file: pem.cert, key_file: pem.key },
    writeToken,
    revokeFirstToken: () => auth.revokeToken(first, why),
  };
}
