/** The newest members that any node of the same cluster tells of count; nobody else's do. */
import t from 'tap';
import { defaultSettings } from '../../../src/schema/settings.js';
import { newestRecord } from '../../../src/server/bootstrap/current-members.js';
import type { BootstrapRecord } from '../../../src/wire/disk/bootstrap-record.js';

function recordOf(cluster: number, membersIndex: number): BootstrapRecord {
  const clusterId = new Uint8Array(16).fill(cluster);
  return { clusterId, members: [], membersIndex, settings: defaultSettings(), featureLevel: 1 };
}

const known = recordOf(1, 10);
const place = { host: '127.0.0.1', port: 1 };
const peers = new Map([1, 2, 3, 4].map((nodeId) => [nodeId, place]));

/** Nodes 1 to 4 tell these; undefined: no answer. */
function asker(...told: (BootstrapRecord | null | undefined)[]) {
  const ask = async ({ nodeId }: { nodeId: number }) => {
    const record = told[nodeId - 1];
    if (record === undefined) throw new Error('no answer');
    return { nodeId, diskId: new Uint8Array(16), record, zone: null };
  };
  return { ask };
}

t.test('the newest membership of the same cluster is taken', async (t) => {
  const newest = recordOf(1, 30);
  const told = asker(recordOf(1, 20), newest, recordOf(1, 30), recordOf(2, 99));
  t.equal(await newestRecord(known, peers, told), newest);
});

t.test('an older, foreign or missing membership changes nothing', async (t) => {
  const told = asker(recordOf(1, 10), recordOf(2, 99), null, undefined);
  t.equal(await newestRecord(known, peers, told), known);
  t.equal(await newestRecord(known, new Map(), told), known);
});
