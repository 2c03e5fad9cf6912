/**
 * The lock machine of the shard a, without a replica. A test supplies what the shard b would send,
 * so it can set up states that last only a moment between real shards.
 */
import { Command, PRINCIPAL_BUILT_IN } from '../../../../../src/core/locks/command.js';
import { finish } from '../../../../../src/core/locks/jobs.js';
import { LockMachine } from '../../../../../src/core/locks/lock-machine.js';
import { MachineState } from '../../../../../src/core/locks/machine-state.js';
import { Outcome } from '../../../../../src/core/locks/outcome.js';
import { applyJournal, store } from '../../../../../src/core/locks/sync/apply-journal.js';
import type { FactValue } from '../../../../../src/core/locks/sync/facts.js';
import type { SharedChange } from '../../../../../src/core/locks/sync/journal.js';
import { factReader } from '../../../../../src/core/locks/sync/read-facts.js';
import type { PeerState } from '../../../../../src/core/locks/sync/records.js';
import {
  addToJournal,
  journalOf,
  putSync,
  rosterOf,
  syncOf,
} from '../../../../../src/core/locks/sync/sync-state.js';
import type { CommandRow } from '../../../../../src/schema/define.js';
import { codeName } from '../../../../../src/schema/errors.js';
import { defaultSettings } from '../../../../../src/schema/settings.js';
import type { ShardRecord } from '../../../../../src/schema/shards/layout.js';
import { operationOf } from '../../../../../src/wire/client/encode.js';
import { decodeOperation } from '../../../../../src/wire/client/operation.js';
import { OutBuffer } from '../../../../../src/wire/msgpack/out-buffer.js';
import { writeValue } from '../../../../../src/wire/msgpack/writer.js';

const KEY = new Uint32Array(4).fill(0xaaaaaaaa);

function shardRecord(name: string, number: number): ShardRecord {
  const rest = { base: 0, base_time: 0, version: 0, addresses: [], http: [] };
  return { number, name, state: 'active', cluster_id: name.repeat(32), ...rest };
}

export function commandOf(row: CommandRow, fields: object, request = 'id'): Command {
  const [out, command] = [new OutBuffer(), new Command()];
  const all = { actor: 'test', reason: 'a test', ...fields };
  writeValue(out, operationOf(row, all as never, row.isAdmin ? { request } : {}));
  const fault = decodeOperation(out.bytes, 0, out.length, command);
  if (fault !== 0) throw new Error(`${row.name} is malformed: fault ${fault}`);
  return command;
}

export class BareShard {
  readonly state = new MachineState(defaultSettings(), KEY, KEY);
  readonly access = this.state.access;
  private readonly machine = new LockMachine(this.state.settings, KEY, KEY, this.state);
  private requests = 0;

  constructor({ level = 11, isOn = true } = {}) {
    this.machine.raiseLevel(level);
    this.state.shards.shards = ['a', 'b'].map(shardRecord);
    putSync(this.access, { isOn });
    this.nextEntry();
  }

  get journal(): SharedChange[] {
    return journalOf(this.access);
  }

  fact(key: string): FactValue {
    return factReader(this.state)(key);
  }

  nextEntry(afterMs = 0): void {
    this.machine.beginEntry(this.state.appliedIndex + 1, this.state.now + afterMs, 1, 2, 3, 4);
  }

  /** Applies a command in the current entry. Returns the name of its code. */
  run(row: CommandRow, fields: object, principal = PRINCIPAL_BUILT_IN, request?: string): string {
    const command = commandOf(row, fields, request ?? `id-${++this.requests}`);
    const outcome = new Outcome();
    command.principal = principal;
    this.machine.apply(command, outcome);
    return codeName(outcome.code);
  }

  /** Puts facts into effect, and leaves the journal alone. */
  store(facts: Record<string, FactValue>): this {
    store(this.state, new Map(Object.entries(facts)));
    return this;
  }

  /** Adds changes to the journal, and leaves the configuration alone. */
  receive(...changes: SharedChange[]): this {
    for (const change of changes) addToJournal(this.state, change);
    return this;
  }

  /** Returns true if the configuration has changed. */
  merge(...changes: SharedChange[]): boolean {
    return finish(applyJournal(this.receive(...changes).state));
  }

  /** Stores a report of b. By default, b has the same changes as this shard. */
  hear(said: Partial<PeerState> = {}): this {
    const [{ seen }, roster] = [syncOf(this.access), rosterOf(this.state)];
    const state = { isOn: true, seen, roster, held: [], restored: {}, ...said };
    const rest = { fault: '', key: '', differing: [], differingCount: 0, differingSince: 0 };
    this.access.put('peer', '1', { clusterId: 'b'.repeat(32), contact: 'ok', state, ...rest });
    return this;
  }
}
