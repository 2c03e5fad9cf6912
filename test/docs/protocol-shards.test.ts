/** protocol.md has every field that a client needs to follow a lock to its shard. */
import t from 'tap';
import { ErrorCode, errorRow } from '../../src/schema/errors.js';
import { shardRecordOf } from '../../src/schema/shards/layout.js';
import { initialTable } from '../../src/schema/shards/table.js';
import { shardMapPage } from '../../src/wire/client/shard-map.js';
import { readPage } from './markdown.js';

const page = readPage('docs/reference/protocol.md');

t.test('the fields of WRONG_SHARD are listed in their order', async (t) => {
  const names = errorRow(ErrorCode.WrongShard).detail.map(({ name }) => `\`${name}\``);
  t.ok(page.includes(`| WRONG_SHARD | ${names.join(', ')}`));
});

t.test('every key of shard_map is described', async (t) => {
  const identity = { number: 0, name: 'main', state: 'active', cluster_id: '0'.repeat(32) };
  const place = { base: 0, base_time: 0, version: 0, addresses: ['a:1'], http: [] };
  const shard = shardRecordOf({ ...identity, ...place })!;
  const map = { shard: 0, attached: true, revision: 0, digest: '', shards: [shard] };
  const answer = shardMapPage({ ...map, tables: [initialTable('')] }, 0);
  const keys = [answer, shard, ...answer.tables].flatMap((each) => Object.keys(each));
  const section = page.split(/^## /m).find((each) => each.startsWith('Shards')) ?? '';
  t.strictSame(
    keys.filter((key) => !section.includes(`\`${key}\``)),
    [],
  );
});
