/** Leads an election for each resident during a whole soak, so that the resident stands by. */
import { type Client, connect, type Leadership } from '../../src/client/index.js';
import type { Teardown } from '../clients/teardown.js';
import type { SoakCluster } from './soak-cluster.js';

export class Incumbent {
  private constructor(
    private readonly client: Client,
    private readonly leaderships: readonly Leadership[],
  ) {}

  static async start(end: Teardown, soak: SoakCluster, residents: readonly string[]) {
    const { endpoints } = soak.cluster;
    const client = await connect({ endpoints, tls: { ca: soak.ca }, authToken: () => soak.token });
    end.teardown(() => client.close());
    const leaderships = residents.map((name) => client.elect(`standby/${name}`, 'incumbent'));
    return new Incumbent(client, await Promise.all(leaderships));
  }

  /** Lets the standbys lead. Resolves with a line for each that was not in its queue. */
  async resign(): Promise<string[]> {
    const faults: string[] = [];
    for (const leadership of this.leaderships) {
      const { name, waiters } = await this.client.get(leadership.lease.name);
      if (waiters !== 1) faults.push(`${name}: it has ${waiters} candidates`);
      await leadership.resign();
    }
    await this.client.close();
    return faults;
  }
}
