/** A cluster that a release has restored keeps its grace period and its waiter in this build. */
import t from 'tap';
import { connect } from '../../../src/client/index.js';
import { FEATURE_LEVEL_JUMP } from '../../../src/wire/disk/entry.js';
import { waitFor } from '../harness/wait-for.js';
import { GRACE_RELEASES, type GraceContents } from './archives.js';
import { PATIENT, Unpacked } from './unpacked.js';

const WHY = { actor: 'test', reason: 'the old holders have stopped' };

for (const { name, level } of GRACE_RELEASES) {
  t.test(`the grace period of ${name} lasts until it is shortened`, async (t) => {
    const stored = new Unpacked<GraceContents>(t, `grace-${name}`);
    const { endpoints } = await stored.start('data');
    await using client = await connect({ endpoints, ...PATIENT });
    await t.rejects(client.acquire('other', { waitMs: 0, ...PATIENT }), { code: 'LOCK_BUSY' });
    t.has(await client.get('wanted', PATIENT), { holder: null, waiters: 1 });
    const { revision } = await client.admin.shortenGrace(0, WHY);
    t.ok(revision > stored.contents.above, 'the counter has kept the bump of the restore');
    const holderOf = async () => (await client.get('wanted', PATIENT)).holder;
    const { token } = await waitFor('the grant to the waiter', holderOf, PATIENT.deadlineMs);
    if (level < FEATURE_LEVEL_JUMP) t.equal(token, revision + 1);
    else t.ok(token > revision, 'the counter may also jump before the first grant');
  });
}
