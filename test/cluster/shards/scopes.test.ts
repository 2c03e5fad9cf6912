/** Commands that act on one shard name it, and never guess it. Backups can cover all shards. */
import fs from 'node:fs';
import path from 'node:path';
import t from 'tap';
import { matchExactly } from '../../repo/match-exactly.js';
import { runInProcess } from '../harness/cli-in-process.js';
import { memberArguments, scratch } from '../harness/restored-cluster.js';
import { LONG, Sharded } from './sharded.js';

t.setTimeout(0);
const shards = await Sharded.start({ test: t }, 1);
const directory = scratch(t);
const at = (...names: string[]): string => path.join(directory, ...names);
const addressOf = (shard: string): string => shards.at(shard).endpointList;
const offline = (...words: string[]) => runInProcess(words);
const restore = (from: string, to: string, ...flags: string[]) =>
  offline('restore', '--from', at(from), '--to', at(to), '--copy', ...flags);

t.test('without shards, no command names one, and --all-shards takes a plain backup', async (t) => {
  for (const words of ['member list', 'settings get', 'admin ls connections', 'session open']) {
    const { status, out, err } = await shards.run(...words.split(' '));
    t.equal(status, 0);
    t.notMatch(out + err, /shard/, words);
  }
  t.notMatch((await shards.run('backup', '--all-shards', '--to', at('plain'))).out, /shard /);
  t.ok(fs.existsSync(at('plain', 'BACKUP.json')));
  await shards.add('s1');
  await shards.json('shard', 'move', 'eu/', '--to', 's1');
});

t.test('a command about one shard names it', async (t) => {
  const atS1 = ['--endpoints', addressOf('s1')];
  for (const line of [
    'member list',
    'transfer 1',
    'snapshot',
    'admin shorten-grace 0 --reason r',
  ]) {
    const words = line.split(' ');
    t.match((await shards.run(...words)).out, /^shard main\n/, line);
    t.equal((await shards.json(...words, ...atS1)).shard, 's1');
    t.equal((await shards.json(...words, '--shard', 's1')).shard, 's1');
  }
  const refused = await shards.run('transfer', '7', ...atS1);
  matchExactly(t, refused, { status: 64, err: /the shard s1\n.*not a voter/ });
  const value = await shards.run('settings', 'get', 'tls', ...atS1);
  matchExactly(t, value, { out: /^\w+\n$/, err: /the shard s1/ });
  t.equal((await shards.json('quota', 'list')).shard, 'main');
  t.equal((await shards.json('session', 'open', ...atS1)).shard, 'main');
});

t.test('connections and watches name their shard', async (t) => {
  const shardsIn = async (...flags: string[]) => {
    const { connections } = await shards.json('admin', 'ls', 'connections', ...flags);
    return [...new Set(connections.map(({ shard }: { shard: string }) => shard))];
  };
  t.strictSame(await shardsIn(), ['main']);
  t.strictSame(await shardsIn('--all-shards'), ['main', 's1']);
  const text = await shards.run('admin', 'ls', 'connections');
  matchExactly(t, text, { out: /^shard +node.*\nmain +1/, err: /no node of s1 .*--all-shards/ });
});

t.test('a backup of one shard names those that it lacks', async (t) => {
  const one = await shards.run('backup', '--to', at('one'));
  matchExactly(t, one, { status: 0, out: /^shard main\n/, err: /does not contain s1/ });
  t.match((await offline('verify', '--backup', at('one'))).out, /^shard +main; .* s1$/m);
});

t.test('--all-shards saves each shard, and verify misses none', async (t) => {
  await shards.add('s2');
  await shards.json('backup', '--all-shards', '--to', at('all'));
  t.strictSame(fs.readdirSync(at('all')), ['ALL-SHARDS', 'main', 's1', 's2']);
  const verify = async (name: string) => {
    const { status, out } = await offline('verify', '--backup', at(name), '--json');
    return { status, ...JSON.parse(out) };
  };
  const each = ['main', 's1', 's2'].map((shard) => ({ shard, sound: true }));
  matchExactly(t, await verify('all'), { status: 0, sound: true, shards: each, missing: [] });
  for (const name of ['ALL-SHARDS', 's1']) {
    fs.cpSync(at('all', name), at('part', name), { recursive: true });
  }
  matchExactly(t, await verify('part'), { status: 74, sound: false, missing: ['main', 's2'] });
  fs.cpSync(at('all', 's1'), at('part', 'main'), { recursive: true });
  matchExactly(t, await verify('part'), { status: 74, missing: ['main', 's2'] });
  matchExactly(t, await offline('verify', '--backup', directory), {
    status: 64,
    err: /not a backup/,
  });
  for (const flag of ['--shard=s1', '--peers=127.0.0.1:1']) {
    const refused = await shards.run('backup', '--all-shards', flag, '--to', at('x'));
    matchExactly(t, refused, { status: 64, err: /conflicts with --all-shards/ });
  }
});

t.test('a restore takes the named shard from such a backup', async (t) => {
  const members = memberArguments(1);
  matchExactly(t, await restore('all', 'x', ...members), { status: 64, err: /main, s1, s2/ });
  matchExactly(t, await restore('part', 'x', '--shard', 's2', ...members), {
    status: 64,
    err: /no backup of 's2'/,
  });
  const { out } = await restore('all', 'restored', '--shard', 's1', '--json', ...members);
  const { cluster_id } = await shards.json('status', '--shard', 's1');
  matchExactly(t, JSON.parse(out), { shard: 's1', from: { cluster_id } });
});

t.test('a restore refuses the addresses of another shard', async (t) => {
  const saved = JSON.parse(fs.readFileSync(at('all', 'main', 'BACKUP.json'), 'utf8'));
  const [, freePeer = '', , freeClient = ''] = memberArguments(1);
  const taken = `1=${addressOf('main')}`;
  for (const [peers, clients] of [
    [freePeer, taken],
    [freePeer, taken.replace('127.0.0.1', 'localhost')],
    [`1=${new URL(shards.main.httpUrl(1)).host}`, freeClient],
    [`1=${saved.members[0].peer}`, freeClient],
  ] as const) {
    const end = await restore('all', 'x', '--shard', 's1', '--peers', peers, '--clients', clients);
    matchExactly(t, end, { status: 64, err: /of the shard main, not of s1/ }, peers + clients);
  }
  t.notOk(fs.existsSync(at('x')));
  const members = ['--peers', freePeer, '--clients', taken];
  t.equal((await restore('all', 'own', '--shard', 'main', ...members)).status, 0);
  t.equal((await restore('all/s1', 'forced', '--reuse-addresses', ...members)).status, 0);
});

t.test('unsafe-recover refuses them too', async (t) => {
  const other = await Sharded.start({ test: t }, 1);
  const lost = await other.add('s1', { nodes: 3 });
  await other.json('snapshot', '--shard', 's1');
  for (const nodeId of lost.runningIds) await lost.kill(nodeId);
  const members = [...memberArguments(1).slice(0, 3), `1=${other.main.endpointList}`];
  const words = ['--folder', lost.dataDirectory(1), '--to', at('x'), '--reason', 'r', ...members];
  const end = await offline('unsafe-recover', ...words);
  matchExactly(t, end, { status: 64, err: /of the shard main, not of s1/ });
});

t.test('watch names the shard of each event', async (t) => {
  const client = await shards.connect();
  const { token } = await client.acquire('eu/w', LONG);
  const words = ['watch', '--count', '1', '--from', `${token}`, 'eu/w'];
  t.match((await shards.run(...words)).out, /^s1 +\d+ .*eu\/w +granted/);
  t.match((await shards.run(...words, '--json')).out, /"granted".*"shard":"s1"/);
});

t.test('endpoints of several shards are refused, whether they answer or not', async (t) => {
  const check = async (endpoints: string): Promise<void> => {
    for (const line of [
      'member remove 1 --reason r',
      'member promote 1 --reason r',
      'transfer 1',
      'snapshot',
      `backup --to ${at('x')}`,
      'admin shorten-grace 0 --reason r',
    ]) {
      const end = await shards.run(...line.split(' '), '--endpoints', endpoints);
      matchExactly(t, end, { status: 64, err: /--shard.*main.*s1/ }, `${line} at ${endpoints}`);
    }
  };
  const both = `${addressOf('main')},${addressOf('s1')}`;
  await check(both);
  await shards.main.kill(1);
  await check(both);
  await check(both.replaceAll('127.0.0.1', 'localhost'));
  t.equal((await shards.json('transfer', '1', '--shard', 's1', '--endpoints', both)).shard, 's1');
  const retired = `${memberArguments(1)[3]?.slice(2)},${addressOf('s1')}`;
  t.equal((await shards.json('transfer', '1', '--endpoints', retired)).shard, 's1');
});

t.test('while a shard is down, the others are saved under another name', async (t) => {
  const words = ['--all-shards', '--to', at('down'), '--endpoints', addressOf('s1')];
  const end = await shards.run('backup', ...words);
  matchExactly(t, end, { status: 69, err: /the shard main: .*down\.partial-/s });
  const names = fs.readdirSync(directory).filter((name) => name.startsWith('down'));
  matchExactly(t, names, [/^down\.partial-/]);
  t.strictSame(fs.readdirSync(at(names[0] ?? '')), ['ALL-SHARDS', 's1', 's2']);
});

t.test('a shard at the addresses of another one is called by its own name', async (t) => {
  await shards.at('s1').kill(1);
  fs.rmSync(shards.main.dataDirectory(1), { recursive: true });
  fs.cpSync(at('forced', 'node-1'), shards.main.dataDirectory(1), { recursive: true });
  await shards.main.restart(1);
  await shards.main.leader(LONG.deadlineMs);
  const wrong = /answers as the shard s1, not as main/;
  const status = await shards.run('status');
  t.match(status.out, /^shard main\n.*answers as the shard s1, not as main/);
  t.match(status.out, /^shard s1\n.*was restored/m);
  matchExactly(t, await shards.run('transfer', '1', '--shard', 'main'), { status: 1, err: wrong });
  const rejoin = await shards.run('shard', 'rejoin');
  matchExactly(t, rejoin, { status: 1, err: wrong });
  t.notMatch(rejoin.err, /--layout-from/);
});
