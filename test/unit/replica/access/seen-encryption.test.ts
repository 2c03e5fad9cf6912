/** Encryption becomes required once every member has a key, until an operator allows plain text. */
import t from 'tap';
import { Commands } from '../../../../src/schema/commands.js';
import { operationOf } from '../../../../src/wire/client/encode.js';
import { linked } from '../sync/linked-shards.js';
import { LoneLeader, outcomeOf } from './lone-leader.js';

/** The members in the returned list have no key. */
function giveKeys(node: LoneLeader, plain: number[] = []): number[] {
  Object.assign(Reflect.get(node.replica, 'state').access.port, {
    unencryptedMembers: () => plain,
  });
  node.port = { unencryptedMembers: () => plain };
  return plain;
}

function isRequired(node: LoneLeader): boolean {
  node.pass(200);
  return node.replica.access.isEncryptionRequired;
}

function restart(node: LoneLeader): void {
  node.start(false);
  node.lead();
}

const setting = (value: string) => ({ changes: `encryption=${value}` });

t.test('it begins with the last member, and outlasts a restart and a new member', async (t) => {
  const node = new LoneLeader();
  const plain = giveKeys(node, [2, 3]);
  plain.pop();
  t.equal(isRequired(node), false);
  plain.pop();
  t.equal(isRequired(node), true);
  plain.push(4);
  restart(node);
  t.equal(isRequired(node), true);
  const [answer] = node.root.call(operationOf(Commands.SettingsGet, {})).fields;
  t.equal(Object(answer).settings.encryption, 'required');
});

t.test('only an explicit optional ends it, also while every member still has a key', async (t) => {
  const node = new LoneLeader();
  giveKeys(node);
  t.equal(isRequired(node), true);
  node.change(Commands.SettingsSet, setting('optional'));
  restart(node);
  t.equal(isRequired(node), false);
  t.equal(outcomeOf(node.ask(Commands.SettingsSet, setting('seen'))), 'BAD_REQUEST changes');
  node.change(Commands.SettingsSet, setting('required'));
  t.equal(isRequired(node), true);
});

t.test('nothing is stored while the cluster can go back to level 12', async (t) => {
  const { main } = linked(1, () => undefined, { level: 12 });
  giveKeys(main);
  main.change(Commands.SettingsSet, setting('optional'));
  t.strictSame([isRequired(main), main.machine.access.all('switch').size], [false, 0]);
  main.restart(13);
  t.equal(isRequired(main), true);
});

t.test('a shard with keys does not differ from one without', async (t) => {
  const { shards, main, s1 } = linked();
  giveKeys(main);
  giveKeys(s1, [1]);
  shards.pass();
  t.strictSame([main, s1].map(isRequired), [true, false]);
  t.strictSame(main.config, s1.config);
});

t.test('an operator’s optional reaches every shard', async (t) => {
  const { shards, main, s1 } = linked();
  for (const shard of shards.all) giveKeys(shard);
  shards.pass();
  for (const shard of shards.all) {
    shard.request('leave', Commands.SettingsSet, setting('optional'));
    shards.pass();
  }
  t.strictSame([main, s1].map(isRequired), [false, false], 'as the command sends it');
  for (const value of ['required', 'optional']) {
    main.change(Commands.SettingsSet, setting(value));
    shards.pass();
    s1.restart();
    t.equal(isRequired(s1), value === 'required', 'through the exchange');
  }
});
