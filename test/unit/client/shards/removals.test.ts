/** A removal goes to every shard, and some of them may have carried it out before. */
import t from 'tap';
import { Commands } from '../../../../src/schema/commands.js';
import { ErrorCode } from '../../../../src/schema/errors.js';
import { beginFrame, endFrame, frameBytesAt } from '../../../../src/wire/client/frame.js';
import { OutBuffer } from '../../../../src/wire/msgpack/out-buffer.js';
import { unpackValue } from '../../../../src/wire/msgpack/values.js';
import { type PackValue, writeValue } from '../../../../src/wire/msgpack/writer.js';
import { type LoneShard, sharded, WHO } from './lone-shards.js';

const MESSAGE_AT = 4;

/** Makes the shard send each BAD_REQUEST as `change` returns it. */
function alterRefusals(shard: LoneShard, change: (reply: PackValue[]) => PackValue[]): void {
  shard.alter = (bytes) => {
    const out = new OutBuffer();
    for (let at = 0, end = 0; at < bytes.length; at = end) {
      end = at + frameBytesAt(bytes, at, bytes.length);
      const replies = (unpackValue(bytes, at + 4, end) as PackValue[][]).slice(2);
      if (!replies.some(([, code]) => code === ErrorCode.BadRequest)) return bytes;
      const position = beginFrame(out);
      for (const reply of replies) {
        writeValue(out, reply[1] === ErrorCode.BadRequest ? change(reply) : reply);
      }
      endFrame(out, position, replies.length);
    }
    return out.take();
  };
}

async function start() {
  const shards = await sharded();
  for (const shard of shards.all) {
    alterRefusals(shard, (reply) => reply.with(MESSAGE_AT, `${shard.name} says no`));
  }
  return shards;
}

t.test('a removal succeeds if the other shards have done it', async (t) => {
  const { client, main, a, run } = await start();
  main.node.change(Commands.RoleGrant, { subject: 'app', verbs: 'lock,watch' });
  a.node.change(Commands.RoleGrant, { subject: 'app', verbs: 'watch' });
  main.node.change(Commands.PrincipalSet, { subject: 'ann' });
  t.ok((await run(client.auth.revoke('app', { verbs: ['lock'] }, WHO))).revision > 0);
  t.ok((await run(client.auth.removeRole('app', WHO))).revision > 0);
  t.ok((await run(client.auth.removePrincipal('ann', WHO))).revision > 0);
  await run(client.close());
});

t.test('a shard that keeps a verb or a role is reported', async (t) => {
  const { client, main, a, run, fails } = await start();
  main.node.change(Commands.RoleGrant, { subject: 'app', verbs: 'lock,watch' });
  a.node.change(Commands.RoleGrant, { subject: 'app', verbs: 'watch' });
  a.node.change(Commands.PrincipalSet, { subject: 'ann', roles: 'app' });
  const revoking = client.auth.revoke('app', { verbs: ['lock', 'watch'] }, WHO);
  t.strictSame((await fails(revoking, 'BAD_REQUEST')).details, { shards: ['a'] });
  const { details } = await fails(client.auth.removeRole('app', WHO), 'BAD_REQUEST');
  t.strictSame(details, { shards: ['a'] });
  await run(client.close());
});

t.test('a refusal that every shard gives is passed on', async (t) => {
  const { client, run, fails } = await start();
  const { details } = await fails(client.auth.removeRole('admin', WHO), 'BAD_REQUEST');
  t.strictSame(details, { field: 'role' });
  await run(client.close());
});

t.test('a role that one shard uses and the rest lack is reported', async (t) => {
  const { client, a, run, fails } = await start();
  a.node.change(Commands.RoleGrant, { subject: 'app', verbs: 'watch' });
  a.node.change(Commands.PrincipalSet, { subject: 'ann', roles: 'app' });
  const { details } = await fails(client.auth.removeRole('app', WHO), 'BAD_REQUEST');
  t.strictSame(details, { shards: ['a'] });
  await run(client.close());
});
