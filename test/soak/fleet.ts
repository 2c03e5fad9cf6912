/**
 * The quiet callers of a soak. Each node has the same number of open streams at all times, and the
 * oldest are replaced one after another.
 */
import type { IncomingMessage } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../../src/collections/error-message.js';
import { open } from '../cluster/harness/tls.js';
import type { SoakCluster } from './soak-cluster.js';

const STREAMS_PER_NODE = 200;
const REPLACE_MS = 3_000;

export class Fleet {
  readonly counts = { streams: 0, failures: 0 };

  /** `token` is not revoked during the run. */
  constructor(
    private readonly soak: SoakCluster,
    private readonly token: string,
  ) {}

  async stayUntil(signal: AbortSignal): Promise<void> {
    await Promise.all(this.soak.cluster.nodeIds.map((nodeId) => this.stayAt(nodeId, signal)));
  }

  private async stayAt(nodeId: number, signal: AbortSignal): Promise<void> {
    const { cluster, ca } = this.soak;
    const url = `${cluster.httpUrl(nodeId)}/v1/locks/quiet/watch`;
    const streams = new Set<IncomingMessage>();
    while (!signal.aborted) {
      if (streams.size >= STREAMS_PER_NODE) {
        await delay(REPLACE_MS);
        const [oldest] = streams;
        if (oldest !== undefined) streams.delete(oldest.destroy());
      }
      try {
        const stream = await open(url, { ca }, undefined, this.token);
        stream.on('error', () => undefined).resume();
        if (stream.statusCode !== 200) throw new Error(`a watch got ${stream.statusCode}`);
        streams.add(stream.on('close', () => streams.delete(stream)));
        this.counts.streams += 1;
      } catch (error) {
        this.counts.failures += 1;
        console.log(`fleet: ${messageOf(error)}`);
        await delay(REPLACE_MS);
      }
    }
    for (const stream of streams) stream.destroy();
  }
}
