/**
 * Stops a holder at each message of its transaction in turn, with and without a rival. Both then
 * repeat their debit until it succeeds, and each debit must be stored exactly once.
 *
 * To hold, the holder is paused too, so that its lease really expires. The verdict does not depend
 * on speed: a lease or limit that ends by chance only causes another retry.
 */
import type { Test } from 'tap';
import { connect } from '../../../src/client/index.js';
import type { Cluster } from '../../cluster/harness/cluster.js';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { type Holder, PATIENCE_MS } from '../example-holder.js';
import { type Action, type Framing, MessageProxy } from './message-proxy.js';

export const SHORT_TTL_MS = 1_000;
/** Longer than the lease, so that a holder without a rival can go on and commit. */
export const SHORT_IDLE_MS = 1_600;
export const SHORT_WAIT_MS = 1_000;
export const FIRST_ACCOUNT = 1_000;
export const LAST_ACCOUNT = 9_999;
const ATTEMPTS_MAX = 50;

export interface Subject {
  readonly cluster: Cluster;
  /** Of the database. */
  readonly port: number;
  readonly framing: Framing;
  /** A text in the first message of the transaction. */
  readonly begin: string;
  /** How many trials run at once, each with two processes. */
  readonly lanes?: number | undefined;
  start(role: 'holder' | 'rival', port: number): Promise<Holder>;
  /** The number of debits that an account has stored. */
  stored(id: number): Promise<number>;
}

export interface Stop {
  readonly action: Action;
  readonly hasRival: boolean;
}

const ALL_STOPS: readonly Stop[] = (['hold', 'cut'] as const).flatMap((action) =>
  [false, true].map((hasRival) => ({ action, hasRival })),
);
let nextAccount = FIRST_ACCOUNT;

export async function setTtl(cluster: Cluster, ttlMs: number): Promise<void> {
  const client = await connect({ endpoints: cluster.endpoints });
  const ttls = { leaseTtlMsDefault: ttlMs, sessionTtlMsDefault: ttlMs };
  await client.settings.set(ttls, { actor: 'test', reason: 'the examples use the default' });
  await client.close();
}

/** Adds to `results` until one is `ok`. Throws if a call has no answer. */
async function retry(holder: Holder, id: number, results: string[]): Promise<void> {
  while (results.at(-1) !== 'ok') {
    const isAnswered = results.every((each) => /^(stale|failed)/.test(each));
    if (!isAnswered || results.length > ATTEMPTS_MAX) throw new Error(results.join('\n'));
    results.push(await holder.debit(id));
  }
}

class Lane {
  constructor(
    private readonly subject: Subject,
    private readonly proxy: MessageProxy,
    private readonly holder: Holder,
    private readonly rival: Holder,
  ) {}

  /** Resolves with a fault, with '', or with undefined if the transaction has no such message. */
  async try(message: number, { action, hasRival }: Stop): Promise<string | undefined> {
    const { subject, proxy, holder, rival } = this;
    const id = nextAccount++;
    const [own, rivals]: [string[], string[]] = [[], []];
    const stopped = proxy.stopAt(message, action).then(() => true);
    const debited = retry(holder, id, own).then(() => false);
    const isStopped = await Promise.race([stopped, debited]);
    if (isStopped) {
      if (action === 'hold') await holder.pause();
      if (hasRival) rivals.push(await rival.debit(id));
      else if (action === 'hold') await this.untilFree(id);
      holder.signal('SIGCONT');
    }
    proxy.letGo();
    await Promise.all([debited, isStopped && hasRival && retry(rival, id, rivals)]);
    const stored = await subject.stored(id);
    if (stored === (isStopped && hasRival ? 2 : 1)) return isStopped ? '' : undefined;
    const results = `${own.join(', ')}; the rival: ${rivals.join(', ') || 'none'}`;
    return `${action} at message ${message} stores ${stored} debits: ${results}`;
  }

  private async untilFree(id: number): Promise<void> {
    const url = `${this.subject.cluster.httpUrl(1)}/v1/locks/accounts%2F${id}`;
    const isFree = async () =>
      ((await (await fetch(url)).json()) as { holders: unknown[] }).holders.length === 0;
    await waitFor('the lease to expire', isFree, PATIENCE_MS);
  }
}

/** Resolves with a line for each fault. The cluster's default TTL must be SHORT_TTL_MS. */
export async function stopEverywhere(t: Test, subject: Subject, stops = ALL_STOPS) {
  const { port, framing, begin, lanes = 6 } = subject;
  const opened: Lane[] = [];
  while (opened.length < lanes) {
    const proxy = new MessageProxy(port, framing, begin);
    t.teardown(() => proxy.close());
    const holder = await subject.start('holder', await proxy.listen());
    opened.push(new Lane(subject, proxy, holder, await subject.start('rival', port)));
  }
  const faults: string[] = [];
  let [next, last, trials] = [1, 0, 0];
  const work = async (lane: Lane): Promise<void> => {
    const message = next++;
    for (const stop of stops) {
      const fault = await lane.try(message, stop);
      if (fault === undefined) return;
      if (fault !== '') faults.push(fault);
      [last, trials] = [Math.max(last, message), trials + 1];
    }
    return work(lane);
  };
  await Promise.all(opened.map(work));
  t.ok(last >= 4, `${trials} stops at ${last} messages`);
  return faults;
}
