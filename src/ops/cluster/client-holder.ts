/**
 * The lock client of one command. It connects on first use and is closed when the command is done.
 * Closing never rejects, so it cannot hide the command's own error.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { SEEK_BACKOFF_MS_MAX } from '../../client/bounds.js';
import { isOpen } from '../../client/calls/cleanup-queue.js';
import { Client } from '../../client/client.js';
import type { ClientContext } from '../../client/context.js';
import { ErrorCode, HoldfastError, isHoldfastError } from '../../client/errors.js';
import { connect } from '../../client/index.js';
import { OutageLog } from '../../client/outage-log.js';
import { monotonicMs } from '../../client/time/clock.js';
import { assert } from '../../collections/assert.js';
import { CLI_NAME } from '../../wire/client/handshake.js';
import { formatEndpoint } from '../../wire/client/transport.js';
import { HOPELESS_MS, isHopeless, withAdvice } from '../terminal/error-hints.js';
import { unlessAborted } from '../terminal/shutdown.js';
import type { ClusterOptions } from './cluster-options.js';

/** What a command needs before it can start: a leader or, for a read, any node. */
export type Need = 'leader' | 'node';

/** With these, a command waits for a cluster that is down, and says why. */
export interface StandbyNotes {
  note(text: string): void;
}

type HolderOptions = ClusterOptions & { readonly clientName?: string };

export class ClientHolder {
  private client: Client | null = null;

  constructor(
    private readonly options: HolderOptions,
    private readonly needs: Need = 'leader',
    private readonly standby?: StandbyNotes,
  ) {}

  /**
   * Resolves with the client. Rejects with a HoldfastError when no node is found in time, and with
   * CANCELLED when `signal` aborts. The process is then expected to exit.
   */
  async connect(signal: AbortSignal = new AbortController().signal): Promise<Client> {
    this.client ??= await unlessAborted(this.awaitCluster(signal), signal).catch(
      (error: unknown) => {
        if (!signal.aborted) throw error;
        const message = 'stopped before a node answered';
        throw new HoldfastError(ErrorCode.Cancelled, { message, outcome: 'none' });
      },
    );
    const { mapCache, home } = Client.routerOf(this.client);
    const choice = mapCache.isSharded ? this.options.shardChoice : undefined;
    const shard = this.options.shard ?? (await choice?.make(home.number));
    return shard === undefined ? this.client : this.client.shard(shard);
  }

  /** The clock and timers of the client. Only after `connect` has resolved. */
  get context(): ClientContext {
    assert(this.client !== null, 'the client is connected');
    return Client.routerOf(this.client).mapCache.context;
  }

  async close(): Promise<void> {
    await this.client?.close();
  }

  private async awaitCluster(signal: AbortSignal): Promise<Client> {
    const log = new OutageLog({ nowMs: monotonicMs }, (text) => this.standby?.note(text));
    for (;;) {
      try {
        return await this.find();
      } catch (error) {
        const isDown = isHoldfastError(error) && isOpen(error);
        if (this.standby === undefined || !isDown || signal.aborted) throw error;
        const reasons = new Set(error.details.silent?.map(({ reason }) => reason).sort());
        const kind = [error.code, ...reasons].join();
        log.report({ kind, message: error.message }, Number.NEGATIVE_INFINITY);
        await delay(SEEK_BACKOFF_MS_MAX);
      }
    }
  }

  /** Without an explicit timeout, gives up early when every connection is refused. */
  private async find(): Promise<Client> {
    const { timeoutMs, isTimeoutGiven } = this.options;
    const firstMs = isTimeoutGiven ? timeoutMs : Math.min(timeoutMs, HOPELESS_MS);
    try {
      return await this.tryFor(firstMs);
    } catch (error) {
      if (firstMs === timeoutMs || isHopeless(error) || isHoldfastError(error, 'UNAUTHENTICATED'))
        throw withAdvice(error);
    }
    try {
      return await this.tryFor(timeoutMs - firstMs);
    } catch (error) {
      throw withAdvice(error);
    }
  }

  private tryFor(deadlineMs: number): Promise<Client> {
    const endpoints = this.options.endpoints.map(formatEndpoint);
    const { credentials, clientName } = this.options;
    const name = clientName === undefined ? {} : { clientName };
    return connect({ ...credentials, ...name, endpoints, deadlineMs, needs: this.needs });
  }
}

/** Runs `work` with a client, closes the client, and resolves with the result. */
export async function withClient<T>(
  options: HolderOptions,
  needs: Need,
  work: (client: Client) => Promise<T>,
  signal?: AbortSignal,
  standby?: StandbyNotes,
): Promise<T> {
  const holder = new ClientHolder(options, needs, standby);
  try {
    return await work(await holder.connect(signal));
  } finally {
    await holder.close();
  }
}

/** withClient for a short command that holds no lock. A full node has a reserve for it. */
export function withOperator<T>(
  options: ClusterOptions,
  needs: Need,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  return withClient({ ...options, clientName: CLI_NAME }, needs, work);
}
