/** Views of the locks under a prefix. */
import assert from 'node:assert/strict';
import { waitFor } from '../../cluster/harness/wait-for.js';
import { LONG_MS, PATIENT, type Scenario } from '../scene.js';

const BUSY = { code: 'LOCK_BUSY' };

export const NAMESPACES: readonly Scenario[] = [
  {
    id: 'namespace',
    rule: 'a lock taken through a view is the lock of its full name, which its lease keeps',
    async run(scene) {
      scene.needs('namespaces');
      const client = await scene.connect();
      const namespace = [scene.prefix, 'sta', 'ging/'];
      const [a, b] = ['a', 'b'].map((name) => `${scene.prefix}staging/${name}`);
      const request = scene.request(client, { namespace, names: ['a', 'b'] });
      const grant = await scene.granted(client, request, b);
      const { names, relative_names } = await request.result;
      assert.deepEqual({ names, relative_names }, { names: [a, b], relative_names: ['a', 'b'] });
      await assert.rejects(scene.acquire(client, {}, a), BUSY);
      await scene.request(client, { namespace: [scene.prefix, 'live/'], names: ['a'] }).result;
      const read = await client.call('get', { namespace, name: 'a' });
      assert.deepEqual([read.name, read.tokens], ['a', [grant.token]]);
      for (const bad of ['', 'a\n', 'x'.repeat(500)]) {
        const { result } = scene.request(client, { namespace, names: [bad] });
        await assert.rejects(result, { code: 'BAD_REQUEST' });
        await assert.rejects(client.call('get', { namespace, name: bad }), { code: 'BAD_REQUEST' });
      }
      await scene.release(grant);
      const rival = await scene.rival(a);
      await assert.rejects(scene.request(client, { namespace, names: ['a'] }).result, BUSY);
      await rival.release(PATIENT);
    },
  },
  {
    id: 'namespace-streams',
    rule: 'watches and elections of a view use relative names',
    async run(scene) {
      scene.needs('namespaces');
      const client = await scene.connect();
      const namespace = [scene.prefix];
      const revision = (await scene.lock()).stateRevision + 1;
      const events = client.start('watch', { namespace, name: 'lock', revision }).items;
      const leaders = client.start('observe', { namespace, name: 'lock' }).items;
      const terms = { namespace, name: 'lock', value: 'v', ttl_ms: LONG_MS, wait_ms: LONG_MS };
      const { token } = await scene.granted(client, client.start('elect', terms));
      await waitFor('the leader', () => leaders.at(-1)?.token === token);
      assert.equal((await waitFor('the event', () => events[0])).name, 'lock');
    },
  },
  {
    id: 'namespace-prefix',
    rule: 'a watch of a whole view shows no lock outside its prefix',
    async run(scene) {
      scene.needs('namespaces');
      scene.needs('prefix_watches');
      const client = await scene.connect();
      const take = async (suffixes: string[]) => {
        const rivals = [];
        for (const suffix of suffixes) rivals.push(await scene.rival(scene.name + suffix));
        return rivals;
      };
      // The lock that is named like the prefix has no relative name.
      const rivals = await take(['', '/', '0', '/old']);
      const whole = { namespace: [`${scene.name}/`], name: '' };
      // A follower's snapshot may be older than the last grant, which then comes as an event.
      const items = await waitFor('a snapshot with the last grant', async () => {
        const { items: seen, result } = client.start('watch_prefix', whole);
        const hasOld = () => seen.some(({ name, names }) => [name, ...names].includes('old'));
        await Promise.race([result, waitFor('the last grant', hasOld)]);
        return seen.some(({ names }) => names.includes('old')) ? seen : undefined;
      });
      for (const rival of rivals) await rival.release(PATIENT);
      await take(['/', '/new']);
      await waitFor('the last event', () => items.at(-1)?.name === 'new');
      assert.deepEqual(
        items.flatMap(({ type, name, names }) => (type === 'snapshot' ? names : `${type} ${name}`)),
        ['old', 'ended old', 'granted new'],
      );
    },
  },
];
