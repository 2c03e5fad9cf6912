/** Keeps a restored shard off the addresses of the other shards, whose nodes it would displace. */
import { lookup } from 'node:dns/promises';
import { type Layout, liveShards, shardName } from '../../schema/shards/layout.js';
import type { MemberAddress } from '../../server/serve-options.js';
import type { BackupRecord } from '../../storage/backup/backup-record.js';
import { type Endpoint, formatEndpoint, splitAddress } from '../../wire/client/transport.js';
import { OptionError } from '../terminal/option-error.js';

/** A layout, and the number of the shard whose state has it. */
export type Placement = Pick<Layout, 'shards'> & { readonly self: number };

/** The host, and the IP addresses that it has from here. */
async function spellingsOf(host: string): Promise<string[]> {
  const found = await lookup(host, { all: true }).catch(() => []);
  return [host.toLowerCase(), ...found.map(({ address }) => address)];
}

/**
 * Rejects with OptionError if a member has an address of another shard. The layout has no peer
 * addresses, so those come from whichever of the `backups` are of the other shards.
 */
export async function demandFreeAddresses(
  members: readonly MemberAddress[],
  placement: Placement,
  backups: readonly BackupRecord[] = [],
): Promise<void> {
  const others = liveShards(placement).filter(({ number }) => number !== placement.self);
  const taken = others.flatMap(({ name, cluster_id, addresses, http }) => {
    const saved = backups.filter(({ clusterId }) => clusterId === cluster_id);
    const peers = saved.flatMap((backup) => backup.members.map(({ peer }) => peer));
    return [...addresses, ...http, ...peers].map((each) => ({ name, ...splitAddress(each) }));
  });
  const hosts = new Map<string, Promise<string[]>>();
  const spellings = ({ host }: Endpoint): Promise<string[]> => {
    if (!hosts.has(host)) hosts.set(host, spellingsOf(host));
    return hosts.get(host) as Promise<string[]>;
  };
  for (const wanted of members.flatMap(({ client, peer }) => [client, peer])) {
    for (const other of taken.filter(({ port }) => port === wanted.port)) {
      if (other.host !== wanted.host) {
        const [own, its] = await Promise.all([spellings(wanted), spellings(other)]);
        if (!own.some((each) => its.includes(each))) continue;
      }
      const self = shardName(placement, placement.self);
      throw new OptionError(
        '--peers',
        `${formatEndpoint(wanted)} is an address of the shard ${other.name}, not of ${self}. ` +
          `Give ${self} its own addresses. If ${other.name} has left that address for good, ` +
          'add --reuse-addresses',
      );
    }
  }
}
