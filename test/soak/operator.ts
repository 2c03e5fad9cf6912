/**
 * The operator of a soak. In each round it replaces the callers' token and every node's
 * certificate, moves the leadership to the next node, and makes that node as large as it gets.
 */
import { renameSync, writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { type Client, connect } from '../../src/client/index.js';
import { messageOf } from '../../src/collections/error-message.js';
import { demandSnapshot } from '../../src/ops/recovery/request-snapshot.js';
import { FEATURE_LEVEL_MAX } from '../../src/schema/commands.js';
import type { Teardown } from '../clients/teardown.js';
import { endpointOf } from '../cluster/acceptance/raw-connection.js';
import { waitFor } from '../cluster/harness/wait-for.js';
import type { SoakCluster } from './soak-cluster.js';

const WHY = { actor: 'soak', reason: 'churn' };
const CALLER = 'caller';
const ROUND_MS_MAX = 30_000;
/** Even in a short run, each node leads in each quarter. */
const ROUNDS_LEAST = 30;
/** Callers notice a new token only after a while, so a token is revoked two rounds later. */
const TOKENS_VALID = 3;
const SNAPSHOT_MS_MAX = 60_000;

export class Operator {
  readonly counts = {
    tokens: 0,
    certificates: 0,
    leaders: 0,
    historyReads: 0,
    snapshots: 0,
    failures: 0,
  };
  private readonly tokens: string[] = [];

  private constructor(
    private readonly soak: SoakCluster,
    private readonly client: Client,
    private readonly roundMs: number,
    /** The administrator's. */
    readonly token: string,
  ) {}

  /** Turns authentication on, and gives the callers their first token. */
  static async start(end: Teardown, soak: SoakCluster, runMs: number): Promise<Operator> {
    const { cluster } = soak;
    const { endpoints } = cluster;
    await waitFor('the feature level', async () => {
      return (await cluster.status(await cluster.leader())).featureLevel === FEATURE_LEVEL_MAX;
    });
    await using open = await connect({ endpoints, tls: { ca: soak.ca } });
    await open.auth.grant(
      CALLER,
      { verbs: ['read', 'list', 'watch', 'lock', 'metrics'], wide: true },
      WHY,
    );
    await open.auth.setPrincipal(CALLER, { roles: [CALLER] }, WHY);
    await open.auth.setPrincipal('root', { roles: ['admin'] }, WHY);
    const { token } = await open.auth.createToken('root', {}, WHY);
    const credentials = { tls: { ca: soak.ca }, authToken: () => token };
    cluster.credentials = credentials;
    const client = await connect({ endpoints, ...credentials });
    end.teardown(() => client.close());
    await client.auth.enable({}, WHY);
    const roundMs = Math.min(ROUND_MS_MAX, runMs / ROUNDS_LEAST);
    const operator = new Operator(soak, client, roundMs, token);
    await operator.replaceToken();
    return operator;
  }

  async workUntil(signal: AbortSignal): Promise<void> {
    const { cluster } = this.soak;
    for (let round = 0; !signal.aborted; round += 1) {
      const nodeId = cluster.nodeIds[round % cluster.nodeIds.length] as number;
      await Promise.all([
        this.work(nodeId).catch((error: unknown) => {
          this.counts.failures += 1;
          console.log(`operator: ${messageOf(error)}`);
        }),
        delay(this.roundMs, undefined, { signal }).catch(() => undefined),
      ]);
    }
  }

  private async work(nodeId: number): Promise<void> {
    const { cluster } = this.soak;
    await this.replaceToken();
    await cluster.issueCertificates();
    this.counts.certificates += cluster.nodeIds.length;
    if ((await cluster.leader()) !== nodeId) await this.client.transferLeadership(nodeId);
    this.counts.leaders += 1;
    await this.causePeak(nodeId);
  }

  /**
   * A read of the history and a snapshot each copy the state. If they coincided only by chance, the
   * peak of a period would depend more on that chance than on any growth.
   */
  private async causePeak(leaderId: number): Promise<void> {
    const { cluster, ca } = this.soak;
    for await (const { events } of this.client.audit({ from: 'oldest' })) {
      if (events.length > 0) break;
    }
    this.counts.historyReads += 1;
    const { appliedIndex } = await cluster.status(leaderId);
    const credentials = { tls: { ca }, isTlsRequired: true, token: Buffer.from(this.token) };
    const peer = endpointOf(cluster.peerEndpoint(leaderId));
    await demandSnapshot(peer, appliedIndex, SNAPSHOT_MS_MAX, { credentials });
    this.counts.snapshots += 1;
  }

  private async replaceToken(): Promise<void> {
    const { token } = await this.client.auth.createToken(CALLER, {}, WHY);
    const { tokenFile } = this.soak;
    writeFileSync(`${tokenFile}.new`, token);
    renameSync(`${tokenFile}.new`, tokenFile);
    this.tokens.unshift(token);
    for (const old of this.tokens.splice(TOKENS_VALID))
      await this.client.auth.revokeToken(old, WHY);
    this.counts.tokens += 1;
  }
}
