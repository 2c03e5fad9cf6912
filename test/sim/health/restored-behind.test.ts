/** One call of an old node reaches a follower that answers heartbeats, but applies no entries. */
import t from 'tap';
import { wordsOf } from '../../../src/collections/bytes.js';
import type { LockMachine } from '../../../src/core/locks/lock-machine.js';
import { CommandKind, Commands } from '../../../src/schema/commands.js';
import { codeName } from '../../../src/schema/errors.js';
import { operationOf } from '../../../src/wire/client/encode.js';
import { PeerVerdict } from '../../../src/wire/peer/messages.js';
import { LoneLeader } from '../../unit/replica/access/lone-leader.js';
import { SimClient } from '../sim-client.js';
import { SimCluster, type SimNode } from '../sim-cluster.js';
import { World } from '../world.js';

const OLD_ID = '07'.repeat(16);
const SETTINGS = { leaseTtlMsGreatest: 60_000, sessionTtlMsGreatest: 60_000 };
const GRACE_MS = 120_000;

function restored() {
  const old = new LoneLeader(SETTINGS, undefined, null, 7);
  const machine: LockMachine = Reflect.get(old.replica, 'state').machine;
  const clusterId = new Uint8Array(16).fill(1);
  const mark = { replaces: [OLD_ID], savedAt: 1, estimateMs: 30_000, tokenHash: '' };
  const inputs = { unixSeconds: 2, ageSeconds: 1, revisionFloor: 0, graceMs: GRACE_MS, mark };
  const world = new World(1);
  const cluster = new SimCluster(world, {
    nodes: 3,
    origin: machine.restored(inputs, wordsOf(clusterId)),
    clusterId,
    settings: SETTINGS,
    clockErrorsMs: [0, 0, 0],
    compaction: { entries: 40, logBytes: 1 << 20, tailEntries: 1 },
    segmentBytesMax: 700,
  });
  const pass = (seconds: number) => world.run(world.nowUs + seconds * 1e6);
  const send = (request: readonly unknown[]) => {
    const client = new SimClient(cluster, 1);
    client.connect(cluster.serving()!);
    const asked = client.send(request);
    pass(0.5);
    return codeName(client.replyTo(asked)![1]);
  };
  pass(3);
  const follower = cluster.nodes.find((node) => node !== cluster.serving())!;
  return { cluster, pass, send, follower };
}

type Site = ReturnType<typeof restored>;

const IMPAIRMENTS: Record<string, (site: Site, node: SimNode) => void> = {
  'is sound': () => undefined,
  'cannot fetch its snapshot': ({ cluster, pass }, node) => {
    const { network } = cluster;
    cluster.crash(node, false);
    pass(30);
    const carry = network.carry.bind(network);
    network.carry = (from, ...rest) => void (from === node.nodeId || carry(from, ...rest));
    cluster.start(node);
    pass(2);
  },
};

for (const [name, impair] of Object.entries(IMPAIRMENTS)) {
  const called = () => {
    const site = restored();
    impair(site, site.follower);
    const verdict = site.follower.replica!.predecessor.judge(OLD_ID);
    return { ...site, verdict };
  };

  t.test(`the wait can be ended 20 s after the only call, to a node that ${name}`, async (t) => {
    const { cluster, pass, send, verdict } = called();
    t.teardown(() => cluster.close());
    t.equal(verdict, PeerVerdict.BeingReplaced);
    pass(20);
    const fields = { graceMs: 0, actor: 'test', reason: 'a test' };
    t.equal(send(operationOf(Commands.ShortenGrace, fields, { request: 's' })), 'OK');
  });

  t.test(`the wait ends one period after the only call, to a node that ${name}`, async (t) => {
    const { cluster, pass, send } = called();
    t.teardown(() => cluster.close());
    pass(GRACE_MS / 1_000 + 20);
    const { grantsFrom, now } = cluster.serving()!.parts!.machine;
    const code = send([CommandKind.Acquire, 'a', null, null, null, 'a', 1_000]);
    t.equal(code, 'OK', `${Math.max(0, grantsFrom - now)} ms are left`);
  });
}
