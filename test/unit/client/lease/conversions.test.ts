/** A lease never claims an exclusivity that a downgrade may have taken, whatever is answered. */
import t from 'tap';
import { CommandKind } from '../../../../src/schema/commands.js';
import { advanced, connected, rejected } from '../fixture.js';

const NAMES = new Map<number, string>([
  [CommandKind.Upgrade, 'up'],
  [CommandKind.Downgrade, 'down'],
]);

/** `sent` has each conversion as its kind and the number of its request id. */
async function converting() {
  const fixture = await connected();
  const { cluster } = fixture;
  const script = { sent: [] as string[], isSilent: false };
  const ids: string[] = [];
  let token = 500;
  cluster.interfere = ({ command, elements }) => {
    if (!NAMES.has(command)) return undefined;
    const id = String(elements[1]);
    if (!ids.includes(id)) ids.push(id);
    script.sent.push(`${NAMES.get(command)} ${ids.indexOf(id)}`);
    if (script.isSilent) return 'lose-request';
    if (command === CommandKind.Upgrade) token += 1;
    return { reply: cluster.ok([token, token]) };
  };
  return { ...fixture, script };
}

t.test('an upgrade waits until an unanswered downgrade is decided', async (t) => {
  const { clock, client, script } = await converting();
  const lease = await advanced(clock, client.acquire('a'));
  script.isSilent = true;
  const downgrading = lease.downgrade({ deadlineMs: 500 });
  t.equal(lease.mode, 'shared');
  await rejected(advanced(clock, downgrading), 'UNKNOWN_OUTCOME');
  await rejected(advanced(clock, lease.upgrade({ deadlineMs: 500 })), 'UNKNOWN_OUTCOME');
  t.equal(lease.mode, 'shared');
  script.isSilent = false;
  t.equal(await advanced(clock, lease.upgrade()), 501);
  t.strictSame([lease.mode, lease.token], ['exclusive', 501]);
  t.strictSame(script.sent, ['down 0', 'down 0', 'down 0', 'up 1']);
  await advanced(clock, client.close());
});

t.test('a conversion carries its expected token', async (t) => {
  const { clock, cluster, client } = await converting();
  const lease = await advanced(clock, client.acquire('a'));
  const { token } = lease;
  await advanced(clock, Promise.all([lease.downgrade(), lease.upgrade()]));
  await advanced(clock, lease.downgrade());
  const tokens = cluster.seen(CommandKind.Downgrade).map(({ elements }) => elements[6]);
  t.strictSame(tokens, [token, 501]);
  await advanced(clock, client.close());
});

t.test('an upgrade that a downgrade follows never counts as exclusive', async (t) => {
  const { clock, client, script } = await converting();
  const lease = await advanced(clock, client.acquire('a', { mode: 'shared' }));
  const modes = Promise.all(
    [lease.upgrade(), lease.downgrade()].map((c) => c.then(() => lease.mode)),
  );
  t.strictSame(await advanced(clock, modes), ['shared', 'shared']);
  await advanced(clock, Promise.all([lease.downgrade(), lease.upgrade()]));
  t.equal(lease.mode, 'exclusive');
  t.strictSame(script.sent, ['up 0', 'down 1', 'down 2', 'up 3']);
  await advanced(clock, client.close());
});

t.test('a lease that other callers treat as exclusive is not downgraded', async (t) => {
  const { clock, client, script } = await converting();
  const work = client.withLock('a', async (outer) => {
    const inner = await client.acquire('a', { reentrant: true, mode: 'shared' });
    await rejected(inner.downgrade(), 'BAD_REQUEST');
    t.equal(outer.mode, 'exclusive');
    await outer.downgrade();
    await rejected(client.acquire('a', { reentrant: true }), 'MODE_MISMATCH');
    await inner.release();
  });
  await advanced(clock, work);
  const replayable = await advanced(clock, client.acquire('b', { session: null, requestId: 'r' }));
  await rejected(replayable.downgrade(), 'BAD_REQUEST');
  t.strictSame(script.sent, ['down 0']);
  await advanced(clock, client.close());
});
