/** States are compared at one index or not at all, while nodes go on at their own pace. */

import t from 'tap';
import type { NodeStatus } from '../../../src/ops/cluster/node-status.js';
import { compareDigests } from '../../../src/ops/verify/digests.js';
import { Findings } from '../../../src/ops/verify/finding.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { useVirtualTime } from '../virtual-time.js';

function statusOf(nodeId: number, appliedIndex: number, digest: string): NodeStatus {
  return { nodeId, appliedIndex, digest } as NodeStatus;
}

t.test('nodes that reach an index at different times are all compared', async (t) => {
  useVirtualTime(t);
  const findings = new Findings();
  let look = 0;
  const read = async (nodeId: number): Promise<NodeStatus> => {
    look += 1;
    // Each node is an entry behind the one before it, and all go on.
    const index = 10 + Math.floor(look / 3) - nodeId;
    return statusOf(nodeId, index, `digest of ${index}`);
  };
  const report = await compareDigests([1, 2, 3], read, 5_000, findings);
  matchExactly(t, report, { compared: [1, 2, 3], alone: [], silent: [] });
  t.equal(report.digest, `digest of ${report.index}`);
  t.strictSame(findings.items, []);
});

t.test('different digests at one index are one fault for each pair of nodes', async (t) => {
  const findings = new Findings();
  const read = async (nodeId: number): Promise<NodeStatus> =>
    statusOf(nodeId, 7, nodeId === 2 ? 'bad' : 'good');
  const report = await compareDigests([1, 2, 3], read, 1_000, findings);
  t.strictSame(report.compared, [1, 2, 3]);
  matchExactly(t, findings.items, [
    {
      check: 'digests',
      where: 'nodes 1 and 2',
      found: 'at index 7 node 1 has good, node 2 has bad',
    },
    { where: 'nodes 2 and 3' },
  ]);
  matchExactly(t, report, { index: 7, digest: 'good' });
});

t.test('a node that is silent or never comparable is not reported as sound', async (t) => {
  const read = async (nodeId: number): Promise<NodeStatus> => {
    if (nodeId === 3) throw new Error('no answer');
    return statusOf(nodeId, nodeId === 4 ? 99 : 7, 'same');
  };
  const report = await compareDigests([1, 2, 3, 4], read, 200, new Findings());
  matchExactly(t, report, { compared: [1, 2], alone: [4], silent: [3] });
});

t.test('a node that has nobody to be compared with does not wait for the timeout', async (t) => {
  useVirtualTime(t);
  for (const nodeIds of [[1], [1, 2, 3]]) {
    let looks = 0;
    const read = async (nodeId: number): Promise<NodeStatus> => {
      if (nodeId > 1) throw new Error('no answer');
      looks += 1;
      return statusOf(nodeId, 7, 'same');
    };
    const report = await compareDigests(nodeIds, read, 10_000, new Findings());
    t.strictSame([report.alone, looks], [[1], nodeIds.length === 1 ? 1 : 3]);
  }
});
