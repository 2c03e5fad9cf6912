/** What a shard remembers beyond its journal: requests, and the ids of revoked tokens. */
import t from 'tap';
import { finish } from '../../../../../src/core/locks/jobs.js';
import { forget } from '../../../../../src/core/locks/sync/forget.js';
import {
  PAGE_REQUESTS_MAX,
  REVOKED_TOKENS_MAX,
  type TimedRequest,
} from '../../../../../src/core/locks/sync/records.js';
import { remember, requestsAfter } from '../../../../../src/core/locks/sync/requests.js';
import { markRevoked } from '../../../../../src/core/locks/sync/sync-state.js';
import { BareShard } from './bare-shard.js';
import { change } from './changes.js';

/** The first page is full, and ends at 100 ms. The second has one of its requests until 500 ms. */
function withTwoPages(): BareShard {
  const shard = new BareShard();
  const full = Array.from({ length: PAGE_REQUESTS_MAX }, (_, at): TimedRequest => [`r${at}`, 100]);
  finish(remember(shard.state, full));
  finish(remember(shard.state, [['r0', 500]]));
  return shard;
}

t.test('a change that has left the journal is no longer found by its request', async (t) => {
  const made = change('b1');
  const { state, access } = new BareShard().receive(made);
  t.strictSame(access.requests.changesOf(made.request), [made]);
  finish(forget(state, [made], made.seen));
  t.strictSame(access.requests.changesOf(made.request), []);
});

t.test('a request is forgotten with its page, unless a later page has it too', async (t) => {
  const { access } = withTwoPages();
  access.put('requests', '1', undefined);
  t.equal(access.requests.rememberedUntil('r1'), 0);
  t.equal(access.requests.rememberedUntil('r0'), 500);
});

t.test('a request that has ended or is remembered already is not stored', async (t) => {
  const shard = withTwoPages();
  shard.nextEntry(100);
  finish(remember(shard.state, Object.entries({ r0: 500, ended: 100 })));
  t.strictSame(shard.access.get('requests', '2')?.requests, [['r0', 500]]);
});

t.test('a shard that joins gets each page once, without the requests that ended', async (t) => {
  const shard = withTwoPages();
  shard.nextEntry(100);
  t.strictSame(requestsAfter(shard.state, 0), { number: 1, requests: [] });
  t.strictSame(requestsAfter(shard.state, 1), { number: 2, requests: [['r0', 400]] });
  t.equal(requestsAfter(shard.state, 2), null);
});

t.test('a full list of revoked tokens drops the oldest, even if it came twice', async (t) => {
  const { state, access } = new BareShard();
  for (let number = REVOKED_TOKENS_MAX; number > 0; number -= 1) {
    access.put('revoked', `t${number}`, number);
  }
  for (const id of ['t1', 'new']) markRevoked(state, id);
  const revoked = access.all('revoked');
  t.strictSame(
    ['t1', 't2', 'new'].filter((id) => revoked.has(id)),
    ['t2', 'new'],
  );
  t.equal(revoked.size, REVOKED_TOKENS_MAX);
});
