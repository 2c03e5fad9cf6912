/** Turns security features on for the nodes that a benchmark starts. */
import path from 'node:path';
import { connect } from '../../src/client/index.js';
import { CONNECTIONS_MAX } from '../../src/replica/limits.js';
import { unlockDirectory } from '../../src/storage/encryption/directory-keys.js';
import { generateKeyFile, type MasterKey } from '../../src/storage/encryption/master-key.js';
import type { Cluster, ClusterOptions } from '../../test/cluster/harness/cluster.js';

export interface Security {
  readonly hasTlsAndAuth: boolean;
  readonly hasEncryption: boolean;
}

export const NO_SECURITY: Security = { hasTlsAndAuth: false, hasEncryption: false };

/** What a load presents. */
export interface LoadCredentials {
  readonly ca: string;
  readonly token: string;
}

const WHY = { actor: 'bench', reason: 'a benchmark' };
/** Without a quota of connections, a tenant gets only a share of a node's. */
const QUOTA = { leases: 1_000_000, connections: CONNECTIONS_MAX };

export class Secured {
  credentials: LoadCredentials | undefined;
  private key: { readonly file: string; readonly current: MasterKey } | null = null;

  constructor(private readonly security: Security) {}

  get clusterOptions(): ClusterOptions {
    const { hasTlsAndAuth, hasEncryption } = this.security;
    const prepareDirectory = (_: number, directory: string): void => {
      const file = path.join(directory, 'master.key');
      this.key ??= { file, current: generateKeyFile(file) };
    };
    return {
      ...(hasTlsAndAuth && { tls: 'required' }),
      ...(hasEncryption && { prepareDirectory }),
    };
  }

  get nodeArguments(): string[] {
    return this.key === null ? [] : ['--encryption-key-file', this.key.file];
  }

  keysOf(dataDirectory: string) {
    return (
      this.key &&
      unlockDirectory(dataDirectory, { current: this.key.current, previous: [], problems: [] })
        ?.keys
    );
  }

  /** The load gets a role for one prefix, and a tenant with a quota that it does not reach. */
  async enableAuth(cluster: Cluster): Promise<void> {
    if (!this.security.hasTlsAndAuth) return;
    const client = await connect({ endpoints: cluster.endpoints, ...cluster.credentials });
    const { auth, quotas } = client;
    await auth.grant('load', { verbs: ['lock', 'watch'], prefix: 'load', wide: true }, WHY);
    await auth.setPrincipal('load', { roles: ['load'], tenant: 'bench' }, WHY);
    await quotas.set({ scope: 'tenant', subject: 'bench' }, QUOTA, WHY);
    await auth.setPrincipal('root', { roles: ['admin'] }, WHY);
    const root = await auth.createToken('root', {}, WHY);
    const { token } = await auth.createToken('load', {}, WHY);
    // Beyond loopback, authentication needs the replicated setting as well as the flag.
    await client.settings.set({ tls: 'required' }, WHY);
    await auth.enable({}, WHY);
    await client.close();
    cluster.credentials = { ...cluster.credentials, authToken: () => root.token };
    this.credentials = { ca: cluster.credentials.tls?.ca ?? '', token };
  }
}
