/** Keeps a command's list of the shards up to date while it runs. */
import { isHoldfastError } from '../../client/errors.js';
import { mergeRecords, type ShardRecord, withShard } from '../../schema/shards/layout.js';
import { readShardMap } from '../../wire/client/shard-map.js';
import { type Endpoint, parseEndpoint } from '../../wire/client/transport.js';
import type { ClusterOptions } from '../cluster/cluster-options.js';
import { NodeCall } from '../cluster/node-call.js';

export function endpointsOf({ addresses }: ShardRecord): Endpoint[] {
  return addresses.flatMap((address) => parseEndpoint(address) ?? []);
}

/** The records of the first node that answers; none without shards, and null if no node does. */
async function readRecords(
  endpoints: readonly Endpoint[],
  { timeoutMs, credentials }: ClusterOptions,
): Promise<readonly ShardRecord[] | null> {
  const { call } = await NodeCall.search('any node', endpoints, () => timeoutMs, { credentials });
  if (call === undefined) return null;
  try {
    if (call.handshake.shard === undefined) return [];
    const ask = async (operation: Parameters<typeof call.request>[0]) =>
      (await call.request(operation)).fields;
    return (await readShardMap(ask, true)).shards;
  } catch (error) {
    if (isHoldfastError(error)) return null;
    throw error;
  } finally {
    call.close();
  }
}

export class LayoutWatch {
  /** Removed shards are included. It is empty until a shard was added. */
  records: readonly ShardRecord[] = [];

  /** `known` returns the addresses of the cluster that the command's endpoints lead to. */
  constructor(
    private readonly options: ClusterOptions,
    private readonly known: () => readonly Endpoint[],
  ) {}

  /** Asks the cluster of the endpoints. Resolves with false if no node of it answers. */
  readOwn(): Promise<boolean> {
    return this.read(this.known());
  }

  /** Asks the other shards too, because the first may be down or may have missed a change. */
  async readAll(): Promise<void> {
    const live = this.records.filter(({ state }) => state !== 'removed');
    await Promise.all([this.readOwn(), ...live.map((each) => this.read(endpointsOf(each)))]);
  }

  private async read(endpoints: readonly Endpoint[]): Promise<boolean> {
    const fresh = await readRecords(endpoints, this.options);
    const main = (records: readonly ShardRecord[]) => records.find(({ number }) => number === 0);
    const [ours, theirs] = [main(this.records), main(fresh ?? [])];
    // An address may lead to another deployment by now, or to a restored main before its rejoin.
    if (ours && theirs && mergeRecords(ours, theirs) === null) return true;
    for (const record of fresh ?? []) {
      const known = this.records.find(({ number }) => number === record.number) ?? record;
      // A restored shard contradicts the others until its rejoin.
      this.records = withShard(this.records, mergeRecords(known, record) ?? known);
    }
    return fresh !== null;
  }
}
