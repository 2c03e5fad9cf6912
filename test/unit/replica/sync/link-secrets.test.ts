/** No backup lets its holder ask a shard as another shard, and the operator's addresses win. */
import t from 'tap';
import { peerOf, syncOf } from '../../../../src/core/locks/sync/sync-state.js';
import { Entry, EntryKind } from '../../../../src/core/raft/message.js';
import { RESTORED_REVISION_MAX } from '../../../../src/limits.js';
import { hashToken } from '../../../../src/net/bearer-token.js';
import { decodeAnswer, encodeMessage } from '../../../../src/replica/sync/sync-messages.js';
import { Commands } from '../../../../src/schema/commands.js';
import { nextVersion } from '../../../../src/schema/shards/layout.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { RECORDED_ROOT, RECORDS_DIRECTORY, readOldLogs } from '../../../model/old-logs/records.js';
import { CURRENT_BUILD } from '../../../model/old-logs/replay.js';
import { openSnapshot } from '../../../model/old-logs/trace.js';
import { projectFile } from '../../../repo/paths.js';
import { LinkedShards, linked, ROOT, Shard } from './linked-shards.js';

/** Asks `to` in the name of `from`, with another address. Returns what that achieves. */
function poseAs(
  from: Shard,
  to: Shard,
  token: string,
  origin = {},
  hasHandshake = false,
): string[] {
  const record = { ...from.record, version: 7, addresses: ['elsewhere:1'] };
  const ids = { to: to.machine.clusterId, from: from.machine.clusterId };
  const syncText = encodeMessage({ ...ids, token, seen: {}, record, position: 0 });
  const caller = to.connect(to.rootToken, origin);
  caller.connection.hasHandshake = hasHandshake;
  const { fields } = caller.call(operationOf(Commands.ShardExchange, { syncText }));
  // Addresses from a rightful caller wait, with a warning, while the known ones answer.
  const hasMoved =
    to.warnings.splice(0).length > 0 ||
    to.submitted.splice(0).some(([kind]) => kind === Commands.ShardLayout.number);
  const hasRead = decodeAnswer(fields[0] as Uint8Array)?.content !== null;
  return [...(hasRead ? ['reads'] : []), ...(hasMoved ? ['moves'] : [])];
}

function tokenFrom(secret: string, to: Shard): string {
  return hashToken(`${secret} ${to.machine.clusterId}`).toString('hex');
}

function lastToken(from: Shard, to: Shard): string {
  return JSON.parse(Buffer.from(from.requests.get(to.address)!).toString('latin1')).token;
}

const OLD_LOGS = readOldLogs(projectFile(RECORDS_DIRECTORY));

/** A shard that this build has started from a log of level 10. It has not yet asked the other. */
class UpgradedShard extends Shard {
  constructor(number: number, scene: string) {
    super(number);
    const { entries } = OLD_LOGS.find(({ name }) => name === `${scene}: ${this.record.name}`)!;
    this.log.length = 0;
    for (const [at, hex] of entries.entries()) {
      this.log.push(new Entry(at + 1, 1, EntryKind.Batch, Buffer.from(hex, 'hex')));
    }
    this.rootToken = RECORDED_ROOT;
    this.restart();
  }

  /** The log has the results of the usual ids. */
  override id(): string {
    return `upgraded-${super.id()}`;
  }
}

function upgraded(scene: string) {
  const shards = new LinkedShards(0);
  const [main, s1] = [new UpgradedShard(0, scene), new UpgradedShard(1, scene)];
  shards.all.push(main, s1);
  for (const shard of shards.all) shards.link(shard);
  return { shards, main, s1 };
}

/** The token for main that follows from a backup of s1 at level 10. */
function tokenInBackup(scene: string, main: Shard): string {
  const { snapshots, idByte } = OLD_LOGS.find(({ name }) => name === `${scene}: s1`)!;
  const backup = openSnapshot(CURRENT_BUILD, snapshots.at(-1)!, idByte);
  return tokenFrom(syncOf(backup.access).secret, main);
}

t.test('no text in the state of either shard is a token, or the secret of one', async (t) => {
  const { main, s1 } = linked();
  const stored = [main, s1].flatMap(({ machine }) => Object.values(machine.access.texts)).join();
  const texts = [...new Set(stored.split('"'))];
  const tokens = texts.flatMap((text) => [text, tokenFrom(text, main)]);
  t.strictSame(
    tokens.flatMap((token) => poseAs(s1, main, token)),
    [],
  );
  t.strictSame(poseAs(s1, main, lastToken(s1, main)), ['reads', 'moves']);
});

t.test('a backup of level 10 is worthless after the upgrade', async (t) => {
  const { shards, main, s1 } = upgraded('0.3.0, linked');
  const token = tokenInBackup('0.3.0, linked', main);
  const made = shards.all.map((shard) => shard.principal(`of-${shard.number}`));
  shards.pass();
  t.ok(made.every((each) => main.accepts(each) && s1.accepts(each)));
  t.strictSame(poseAs(s1, main, token), []);
  t.strictSame(
    shards.all.map(({ machine }) => syncOf(machine.access).secret),
    ['', ''],
  );
});

t.test('it is also worthless if the shards have not talked since the upgrade', async (t) => {
  const { shards, main, s1 } = upgraded('0.3.0, linked');
  const token = tokenInBackup('0.3.0, linked', main);
  s1.isCut = true;
  t.strictSame(poseAs(s1, main, token), [], 'before main has asked');
  shards.pass(1_000);
  t.equal(peerOf(main.machine, s1.record)?.key, hashToken(token).toString('hex'), 'its key stays');
  t.strictSame(poseAs(s1, main, token), []);
});

t.test('a token ends with the term of its leader, and the exchange goes on', async (t) => {
  const { shards, main, s1 } = linked();
  const old = lastToken(s1, main);
  s1.restart();
  const made = main.principal('ann');
  shards.pass();
  t.strictSame([poseAs(s1, main, old), s1.accepts(made)], [[], true]);
});

t.test('with authentication, only a node certificate replaces the token', async (t) => {
  const { main, s1 } = linked();
  const node = { isTls: true, nodeId: 9 };
  t.strictSame(poseAs(s1, main, '', node), ['reads', 'moves']);
  t.strictSame(poseAs(s1, main, '', node, true), [], 'a forwarded client');
  t.strictSame(poseAs(s1, main, ROOT, { isTls: true, certificateName: 'root' }), []);
  const open = linked(2, () => undefined);
  t.strictSame(poseAs(open.s1, open.main, ''), ['reads', 'moves'], 'without authentication');
});

for (const version of [RESTORED_REVISION_MAX, RESTORED_REVISION_MAX - 1, 2 ** 51]) {
  t.test(`the operator replaces addresses that have the version ${version}`, async (t) => {
    const { shards, main, s1 } = upgraded(`0.3.0, an address of version ${version}`);
    const wrong = main.machine.shards.shards[1]!;
    t.strictSame([wrong.version, wrong.addresses], [version, ['elsewhere:1']]);
    main.learn({ ...s1.record, version: nextVersion(wrong) });
    shards.pass();
    const stored = shards.all.map(({ machine }) => machine.shards.shards[1]?.addresses);
    t.strictSame(stored, [[s1.address], [s1.address]]);
  });
}

t.test('a shard that knows only itself does not begin', async (t) => {
  const shard = new Shard(1, 2);
  shard.links = { ask: () => undefined };
  for (const { record } of [shard, new Shard(0)]) {
    shard.learn(record);
    shard.pass(2_000);
    t.equal(shard.replica.syncStatus().syncing, false);
  }
});

t.test('without TLS, a new leader that the other shard cannot reach says so', async (t) => {
  const { shards, s1 } = linked();
  s1.address = 'unreachable:1';
  s1.restart();
  shards.pass();
  t.match(s1.replica.syncStatus().peers[0]?.fault, /cannot reach this shard/);
});

t.test('a stream of changes does not shorten the time in which a key may spread', async (t) => {
  const { shards, s1 } = linked();
  s1.address = 'unreachable:1';
  s1.restart();
  for (let count = 0; count < 30; count += 1) {
    s1.change(Commands.PrincipalSet, { subject: `worker-${count}` });
    shards.pass(50);
  }
  t.equal(s1.replica.syncStatus().peers[0]?.fault, null);
});
