/** One `audit send` exports every shard while shards are added, stopped, restored and removed. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import t from 'tap';
import type { AuditJson } from '../../../src/views/json-types.js';
import { matchExactly } from '../../repo/match-exactly.js';
import { Cli, runCli } from '../harness/cli.js';
import { waitFor } from '../harness/wait-for.js';
import { LONG, Sharded } from './sharded.js';

const shards = await Sharded.start({ test: t }, 1);
const at = (name: string): string => path.join(shards.main.directory, name);
const textOf = (name: string): string =>
  existsSync(at(name)) ? readFileSync(at(name), 'utf8') : '';
const endpoints = ['--endpoints', shards.main.endpointList];
const send = (name: string, ...more: string[]): string[] => [
  ...['audit', 'send', '--to', at(name), '--checkpoint', at(`${name}.checkpoint`)],
  ...['--metrics', at(`${name}.prom`), ...endpoints, ...more],
];
const client = await shards.connect();
const use = (name: string) => client.withLock(name, LONG, () => undefined);
let backup = '';

function eventsIn(name: string): (AuditJson & { shard?: string })[] {
  const lines = textOf(name).split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line));
}

/** `eu/1 s1` for each grant. */
function grantsIn(name: string): string[] {
  const grants = eventsIn(name).filter(({ type }) => type === 'granted');
  return grants.map((event) => `${event.name} ${event.shard ?? '-'}`).sort();
}

const arrives = (file: string, grant: string) =>
  waitFor(`${grant} in ${file}`, () => grantsIn(file).includes(grant));

await use('eu/before');
await runCli(t, send('stopped', '--once'));
const all = new Cli(t, send('all'));
const ofPrefix = new Cli(t, send('prefix', '--prefix', 'eu/'));
const follower = new Cli(t, [
  'audit',
  '--from',
  'oldest',
  '--follow',
  '--prefix',
  'eu/',
  ...endpoints,
]);

t.test('without shards, events and the checkpoint name none', async (t) => {
  for (const file of ['all', 'prefix']) await arrives(file, 'eu/before -');
  await waitFor('the follower to print', () => follower.out.includes('eu/before'));
  t.notMatch(textOf('stopped') + textOf('stopped.checkpoint') + textOf('stopped.prom'), /shard/);
});

t.test('a running exporter takes up a new shard, and audit --follow ends', async (t) => {
  await shards.add('s1');
  await shards.json('shard', 'move', 'eu/', '--to', 's1', '--yes');
  await use('eu/after');
  for (const file of ['all', 'prefix']) await arrives(file, 'eu/after s1');
  await use('us/after');
  await arrives('all', 'us/after main');
  t.match(all.err, /the shard s1 is new to this checkpoint/);
  matchExactly(t, await follower.ended, { status: 64, err: /give one of main, s1/ });
});

t.test('a checkpoint from before the shards goes on with all of them', async (t) => {
  const end = await runCli(t, send('stopped', '--once'));
  matchExactly(t, end, { status: 0, out: /; shards: main, s1\n/ });
  t.strictSame(grantsIn('stopped'), ['eu/after s1', 'eu/before -', 'us/after main']);
});

t.test('--shard exports one shard, and --from needs it', async (t) => {
  t.equal((await runCli(t, send('one', '--once', '--shard', 's1'))).status, 0);
  t.strictSame(grantsIn('one'), ['eu/after s1']);
  const end = await runCli(t, send('from', '--once', '--from', '3'));
  matchExactly(t, end, { status: 64, err: /add --shard/ });
  writeFileSync(at('foreign.checkpoint'), '{"cluster_id":"ab","next_revision":1,"prefix":""}');
  const foreign = await runCli(t, send('foreign', '--once'));
  matchExactly(t, foreign, { status: 64, err: /the checkpoint is of cluster ab/ });
});

t.test('a shard that is down is reported, and delays no other', async (t) => {
  backup = await shards.backUp('s1');
  await shards.at('s1').kill(1);
  await use('us/meanwhile');
  await arrives('all', 'us/meanwhile main');
  const end = await runCli(t, send('stopped', '--once', '--timeout', '5s'));
  matchExactly(t, end, { status: 69, err: /shard s1: / });
  t.ok(grantsIn('stopped').includes('us/meanwhile main'));
  await waitFor('the metric', () => textOf('all.prom').includes('shard_away{shard="s1"} 1'));
  await waitFor('the warning', () => all.err.includes('shard s1: no node answers'));
});

t.test('the stream of a restored shard is taken up after its rejoin', async (t) => {
  const { endpointList } = await shards.restore('s1', backup);
  await shards.rejoin('--at', endpointList);
  await use('eu/restored');
  await arrives('all', 'eu/restored s1');
  t.match(all.err, /the shard s1 was restored; its events from revision \d+ until the restore/);
  await waitFor('the metric', () => /shard_away\{shard="s1"\} 0\n$/.test(textOf('all.prom')));
});

t.test('a removed shard is read to its end, or else reported', async (t) => {
  ofPrefix.child.kill('SIGTERM');
  t.equal((await ofPrefix.ended).status, 0);
  await use('eu/last');
  await shards.json('shard', 'move', 'eu/', '--to', 'main', '--yes');
  await shards.json('shard', 'remove', 's1');
  await waitFor(
    'both old streams to end',
    () => textOf('all.checkpoint').split('"ended"').length > 2,
  );
  t.ok(grantsIn('all').includes('eu/last s1'));
  await shards.at('s1').kill(1);
  const late = await runCli(t, send('prefix', '--once', '--timeout', '5s'));
  matchExactly(t, late, { status: 0, err: /shard s1: it was removed and does not answer/ });
  all.child.kill('SIGTERM');
  t.equal((await all.ended).status, 0);
  matchExactly(t, await runCli(t, send('all', '--once')), { status: 0, err: '' });
  const ids = eventsIn('all').map(({ id }) => id);
  t.equal(new Set(ids).size, ids.length, 'no event is in the file twice');
});
