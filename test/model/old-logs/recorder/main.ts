/**
 * Writes the files in ../records: `node src/tools/exec.mjs test/model/old-logs/recorder/main.ts`.
 * Leaders of earlier releases write the logs, and their lock machines give the expected values.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { brotliCompressSync } from 'node:zlib';
import type { LockMachine } from '../../../../src/core/locks/lock-machine.js';
import { RESTORED_REVISION_MAX } from '../../../../src/limits.js';
import { defaultSettings, type Settings } from '../../../../src/schema/settings.js';
import { initialTable } from '../../../../src/schema/shards/table.js';
import { projectFile } from '../../../repo/paths.js';
import type { LoneLeader } from '../../../unit/replica/access/lone-leader.js';
import type { Shard } from '../../../unit/replica/sync/linked-shards.js';
import { type OldLog, RECORDS_DIRECTORY, type StoredRestore } from '../records.js';
import {
  firstMachine,
  keyOf,
  openSnapshot,
  RESTORED_ID_BYTE,
  snapshotOf,
  tracer,
} from '../trace.js';
import { harness, load, type Release, VERSION_0_5 } from './builds.js';
import * as lone from './lock-scenes.js';
import { madeUpEntry, reportOf, takeOverOf } from './made-up.js';
import * as linked from './shard-scenes.js';

type Input = Pick<OldLog, 'name' | 'writtenBy' | 'idByte' | 'settings' | 'start' | 'entries'>;

const INPUTS = { unixSeconds: 1_800_000_100, ageSeconds: 60, revisionFloor: 0, graceMs: 30_000 };
const MAIN = { number: 0, name: 'main', state: 'active', cluster_id: '', base: 1 } as const;
const PLACEMENT = {
  self: 0,
  shards: [{ ...MAIN, base_time: 0, version: 0, addresses: ['host:1'], http: [] }],
  tables: [initialTable('')],
};
const releases: Release[] = [];
for (let level = 1; level <= 12; level += 1) releases[level] = await load(level);
const [v03, v04, v06] = releases.slice(10) as [Release, Release, Release];
const v05 = await load(11, VERSION_0_5);
const files = new Map<string, OldLog[]>();

function record(file: string, input: Input, reader: Release): OldLog {
  const machine = firstMachine(reader, input);
  const apply = tracer(reader, machine);
  const snapshots: OldLog['snapshots'][number][] = [];
  const { length } = input.entries;
  const steps = input.entries.map((entry, at) => {
    const step = apply(entry);
    if (at + 1 === length >> 1 || at + 1 === length) snapshots.push(snapshotOf(machine, at + 1));
    return step;
  });
  const level = machine.featureLevel ?? 1;
  const restore = (by: Release, inputs: object): StoredRestore => {
    const backup = openSnapshot(by, snapshots.at(-1)!, input.idByte);
    const made = backup.restored(inputs as never, keyOf(RESTORED_ID_BYTE));
    return { restoredBy: by.commit, inputs: inputs as never, snapshot: snapshotOf(made, 0) };
  };
  // Only 0.6.0 restores the removals of level 12 that a shard of level 11 has been sent.
  const restores = [restore(input.writtenBy === v06.commit ? v06 : reader, INPUTS)];
  if (level === 8) restores.push(restore(releases[9]!, { ...INPUTS, placement: PLACEMENT }));
  const log = { ...input, readBy: reader.commit, level, steps, snapshots, restores };
  files.set(file, [...(files.get(file) ?? []), log]);
  return log;
}

function hexOf(node: LoneLeader): string[] {
  return node.log.map(({ data }) => Buffer.from(data).toString('hex'));
}

function recordNode(file: string, name: string, writer: Release, node: LoneLeader): OldLog {
  const machine: LockMachine = Reflect.get(node.replica, 'state').machine;
  node.settle(() => machine.appliedIndex === node.log.length);
  const level = machine.featureLevel ?? 1;
  const start = linked.starts.get(node as Shard) ?? null;
  const idByte = node.idByte ?? 1;
  const skipped = start === null ? 0 : openSnapshot(writer, start, idByte).appliedIndex;
  const settings: Settings = {
    ...defaultSettings(),
    ...harness.settings,
    ...Reflect.get(node, 'settings'),
  };
  const input = { name, writtenBy: writer.commit, idByte, settings, start };
  const reader = writer === v05 ? v05 : releases[level]!;
  const log = record(file, { ...input, entries: hexOf(node).slice(skipped) }, reader);
  assert.equal(log.snapshots.at(-1)?.digest, machine.digest(), name);
  return log;
}

function recordShards(file: string, name: string, writer: Release, shards: Shard[]): OldLog[] {
  return shards.map((shard) => recordNode(file, `${name}: ${shard.record.name}`, writer, shard));
}

function recordMadeUp(name: string, base: OldLog, operation: unknown[], reader: Release): void {
  const { idByte, settings, start } = base;
  const entries = [...base.entries, madeUpEntry(base.entries.at(-1)!, operation)];
  record('made-up', { name, writtenBy: null, idByte, settings, start, entries }, reader);
}

for (let level = 1; level <= 12; level += 1) {
  const writer = releases[level]!;
  const run = (name: string, scene: typeof lone.locks, settings = {}): OldLog => {
    harness.level = level;
    const node = new writer.LoneLeader(settings);
    scene(node, level);
    harness.level = null;
    return recordNode('locks', `${name} at level ${level}`, writer, node);
  };
  const log = run('locks', lone.locks);
  if (level <= 4) run('too many results', lone.fullResults, { freeResultsMax: 16 });
  if (level >= 4) run('access', lone.access);
  if (level === 5) recordMadeUp('a take-over at level 5', log, takeOverOf(), writer);
  if (level !== 9) continue;
  const shard = run('a shard', lone.loneShard);
  recordMadeUp('a report at level 9', shard, reportOf({}), v03);
}

for (const [version, release, seeds] of [
  ['0.3.0', v03, [1, 2, 3, 4]],
  ['0.4.0', v04, [1, 2]],
  ['0.5.0', v05, [3, 4]],
  ['0.6.0', v06, [1, 2, 3, 4]],
] as const) {
  const add = (name: string, shards: Shard[]) =>
    recordShards(`shards-${version}`, `${version}, ${name}`, release, shards);
  for (const seed of seeds) add(`random changes ${seed}`, linked.randomRun(release, seed));
  add('copies', linked.copies(release));
  add('an aging journal', linked.agingJournal(release));
  add('a restore', linked.restored(release, 0));
  add('the highest version', linked.highestVersion(release));
  if (release === v04) add('an upgrade', linked.upgrade(release));
  if (release !== v03) continue;
  add('a restore with many narrowings', linked.restored(release, 252));
  const [main] = add('linked', release.linked().shards.all);
  recordMadeUp('keys at level 10', main!, reportOf({ keys: { other: 'key' } }), v03);
  const requests = [['0'.repeat(32), 30_000]];
  const peer = { clusterId: '02'.repeat(16), contact: 'ok', fault: '', key: '', state: null };
  const report = { peer: { ...peer, differing: [], differingCount: 0 }, requests };
  recordMadeUp('remembered requests at level 10', main!, reportOf(report), v03);
  for (const version of [RESTORED_REVISION_MAX, RESTORED_REVISION_MAX - 1, 2 ** 51]) {
    add(`an address of version ${version}`, linked.wrongAddress(release, version));
  }
}

// 0.6.0 is held at these levels, and the release of each level gives the expected values.
for (const [kind, removal] of Object.entries(v06.REMOVALS)) {
  const add = (name: string, shards: Shard[]) =>
    recordShards('mixed-levels', `a removed ${kind}, ${name}`, v06, shards);
  for (const levels of [
    [10, 11],
    [11, 12],
    [12, 11],
    [12, 12],
  ]) {
    add(`levels ${levels}`, v06.reviveGrants(removal, levels).shards.all);
  }
  add('whose name is used early', v06.reviveGrants(removal, [12, 12], true).shards.all);
  for (const level of [10, 11]) {
    const { shards } = v06.reviveGrants(removal, [level + 1, level + 1]);
    add(`and a new shard of level ${level}`, linked.addShard(v06, shards, level));
  }
}

for (const [file, logs] of files) {
  const bytes = brotliCompressSync(JSON.stringify(logs));
  writeFileSync(projectFile(`${RECORDS_DIRECTORY}/${file}.json.br`), bytes);
  const entries = logs.reduce((sum, log) => sum + log.entries.length, 0);
  process.stdout.write(`${file}: ${logs.length} logs, ${entries} entries, ${bytes.length} bytes\n`);
}
