/** Reads from the nodes' metrics how many HTTP batches and sequences they have run. */
import type { Cluster } from './cluster.js';
import { HttpClient } from './http-client.js';

export async function readBatches(
  cluster: Cluster,
  nodeIds: readonly number[] = cluster.runningIds,
): Promise<{ batches: number; items: number; sequences: number }> {
  const { authToken, tls } = cluster.credentials;
  const token = await authToken?.();
  const headers: Record<string, string> = token ? { authorization: `Bearer ${token}` } : {};
  const http = new HttpClient();
  const read = async (nodeId: number): Promise<string> => {
    const url = `${cluster.httpUrl(nodeId)}/metrics`;
    return (await http.ask('GET', url, { headers, tls })).text;
  };
  const pages = await Promise.all(nodeIds.map(read)).finally(() => http.close());
  const sum = (line: RegExp): number =>
    pages.reduce((total, page) => total + Number(line.exec(page)?.[1] ?? 0), 0);
  return {
    batches: sum(/^holdfast_http_batches_total (\d+)$/m),
    items: sum(/^holdfast_http_batch_items_total (\d+)$/m),
    sequences: sum(/^holdfast_http_sequences_total (\d+)$/m),
  };
}
