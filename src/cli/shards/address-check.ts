/** Keeps the address of another cluster out of a shard's record. */
import { isHoldfastError } from '../../client/errors.js';
import { readClusterOptions } from '../../ops/cluster/cluster-options.js';
import { requestJson } from '../../ops/cluster/http-request.js';
import type { HttpStatus } from '../../ops/cluster/http-status.js';
import { NodeCall } from '../../ops/cluster/node-call.js';
import { conflict } from '../../ops/shards/refusal.js';
import type { CommandInput } from '../../ops/terminal/command.js';
import { splitAddress } from '../../wire/client/transport.js';

const PROBE_MS_MAX = 2_000;

/**
 * Rejects with CONFLICT if the addresses answer as different clusters, or not as `shard`. One
 * that does not answer passes, because its node may be down or reachable only from elsewhere.
 */
export async function demandOneCluster(
  input: CommandInput,
  given: { readonly at?: string[] | undefined; readonly http?: string[] | undefined },
  shard?: { readonly name: string; readonly cluster_id: string },
): Promise<void> {
  const { credentials, timeoutMs: allowedMs } = readClusterOptions(input);
  const timeoutMs = Math.min(allowedMs, PROBE_MS_MAX);
  const ofClientPort = async (address: string): Promise<string | undefined> => {
    const call = await NodeCall.open(splitAddress(address), timeoutMs, { credentials }).catch(
      (error: unknown) => (isHoldfastError(error) ? undefined : Promise.reject(error)),
    );
    call?.close();
    return call?.handshake.clusterId;
  };
  const ofHttpPort = (address: string): Promise<string | undefined> =>
    requestJson<HttpStatus>(splitAddress(address), '/v1/cluster/status', null, {
      timeoutMs,
      credentials,
    }).then(
      (status) => status.cluster_id,
      () => undefined,
    );
  const { at = [], http = [] } = given;
  const ids = await Promise.all([...at.map(ofClientPort), ...http.map(ofHttpPort)]);
  const addresses = [...at, ...http];
  const wanted = shard?.cluster_id ?? ids.find((id) => id !== undefined);
  const stranger = ids.findIndex((id) => id !== undefined && id !== wanted);
  if (stranger < 0) return;
  const other = shard ? `the shard ${shard.name}` : `the one at ${addresses[ids.indexOf(wanted)]}`;
  throw conflict(`the cluster at ${addresses[stranger]} is not ${other}`);
}
