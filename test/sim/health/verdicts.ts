/** Compares the verdicts of `status`, the dashboard and `decide` with the leader's `/readyz`. */
import { mayStop, nextToStop, shardsOf } from '../../../src/cli/status/decisions.js';
import { healthJson, healthOf, isHealthy, verdictOf } from '../../../src/cli/status/health.js';
import { healthJson as dashboardJson } from '../../../src/gateway/health/health-json.js';
import type { SimCluster } from '../sim-cluster.js';

/** The warnings of the dashboard about what `status --require-healthy` fails for. */
const FAULTS = /^(member_|disk_|link_down|damaged)/;

function askStatus(cluster: SimCluster) {
  const endpointOf = (port: number) => ({ host: 'sim', port });
  const rows = cluster.nodes.flatMap(({ replica, nodeId }) => {
    if (replica === null) return [];
    const summary = replica.summary();
    const members = summary.members.map(({ nodeId, role }) => {
      return { nodeId, endpoint: endpointOf(nodeId), isLearner: role === 'learner' };
    });
    const isServing = summary.counters['serving'] === 1;
    const status = { ...summary, members, isServing, clusterTimeMs: 0, digest: '', fields: {} };
    return { endpoint: endpointOf(nodeId), nodeId, status, reason: '', error: '' };
  });
  const health = healthOf(rows, cluster.serving()!.nodeId);
  const nodes = rows.map(({ status }) => ({ reachable: true, counters: status.counters }));
  const rest = { leader: health.leader, healthy: isHealthy(health), disagreeing: [], nodes };
  return { health, json: JSON.parse(JSON.stringify({ ...healthJson(health), ...rest })) };
}

function askDashboard(cluster: SimCluster): { code: string; message: string }[] {
  const leader = cluster.serving()!.replica!;
  const members = leader.reachableMembers.map((member) => {
    const report = cluster.node(member.nodeId).replica?.report() ?? null;
    return { ...member, version: null, report };
  });
  return dashboardJson({ own: leader.report(), members, atMs: 0 }, '', null)['warnings'] as never;
}

/** @param quorums those of the leader's `/readyz` */
export function differingVerdicts(cluster: SimCluster, quorums: number[][]): string[] {
  const { health, json } = askStatus(cluster);
  const [status] = shardsOf(json);
  const warnings = askDashboard(cluster);
  const voters = health.members.filter(({ isLearner }) => !isLearner).map(({ nodeId }) => nodeId);
  const spare = voters.filter((id) => quorums.some((nodes) => !nodes.includes(id)));
  const isLast = verdictOf(health).includes('tolerates no further failure');
  const pairs: Record<string, [unknown, unknown]> = {
    'the quorums of status': [health.quorums, quorums],
    'status tolerates a failure': [health.failuresTolerated! > 0, spare.length === voters.length],
    'the scripts may stop': [voters.filter((id) => mayStop(status!, [id])), spare],
    'the dashboard warns of one more failure': [
      warnings.some(({ message }) => message.includes('One more failure stops')),
      isLast,
    ],
    'the dashboard shows a fault': [warnings.some(({ code }) => FAULTS.test(code)), !json.healthy],
  };
  // When space refuses every grant, the quorums ignore it, but no failure is tolerated.
  if (warnings.some(({ code }) => code === 'disks_short'))
    delete pairs['status tolerates a failure'];
  const next = nextToStop(status!, voters, []);
  if (json.healthy || next !== undefined) pairs['a rollout stops'] = [next, spare[0]];
  return Object.entries(pairs)
    .map(([what, pair]) => [what, ...pair.map((each) => JSON.stringify(each))])
    .filter(([, found, wanted]) => found !== wanted)
    .map(([what, found, wanted]) => `${what}: ${found}, not ${wanted}`);
}
