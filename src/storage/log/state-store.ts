/** Stores term, vote and identity as one record in the LMDB environment `state/`. */

import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { assert } from '../../collections/assert.js';
import { Environment, findDamage } from './environment.js';
import { finishRecommit, hiddenState, recommit } from './hidden-commit.js';
import { corruptState, LogError, LogErrorCode } from './log-error.js';
import { DISK_ID_BYTES, decodeState, encodeState, type StateRecord } from './state-record.js';

const KEY = 0;
/** The record is a few hundred bytes; LMDB keeps a handful of page versions. */
const FILE_BYTES = 1 << 20;

export class StateStore {
  private constructor(
    private readonly environment: Environment,
    private state: StateRecord,
  ) {}

  /**
   * Opens `state/`, or creates it with a new disk id unless `hasLog` is set. Throws LogError
   * FOLDER_FOREIGN for another node's directory, and STATE_CORRUPT if the record is damaged or
   * lost, because a replica that forgot its vote must not take part (Raft §5.2).
   */
  static open(directory: string, nodeId: number, hasLog: boolean): StateStore {
    const stateDirectory = path.join(directory, 'state');
    if (!fs.existsSync(stateDirectory)) {
      if (hasLog) throw corruptState(stateDirectory, 'the folder is missing beside a log');
      return StateStore.create(stateDirectory, nodeId);
    }
    const damage = findDamage(stateDirectory);
    if (damage !== null) throw corruptState(stateDirectory, damage);
    const environment = Environment.open(stateDirectory);
    const bytes = environment.get(KEY);
    if (bytes === null) {
      environment.close();
      if (hasLog) throw corruptState(stateDirectory, 'the record is missing beside a log');
      // A crash came before the first record was written. Nothing was acknowledged, so a new disk
      // id is safe.
      Environment.delete(stateDirectory);
      return StateStore.create(stateDirectory, nodeId);
    }
    const state = decodeState(bytes);
    environment.endReads();
    if (typeof state === 'string') throw corruptState(stateDirectory, `the record ${state}`);
    if (state.nodeId !== nodeId) {
      throw new LogError(
        LogErrorCode.DirectoryForeign,
        `Give node ${nodeId} a folder of its own: ${directory} belongs to node ${state.nodeId}.`,
      );
    }
    finishRecommit(stateDirectory);
    const hidden = hiddenState(stateDirectory, state);
    if (hidden === null) return new StateStore(environment, state);
    environment.close();
    recommit(stateDirectory, (copy) => copy.put(KEY, encodeState(hidden)));
    return new StateStore(Environment.open(stateDirectory), hidden);
  }

  /**
   * Makes `state/` below `directory`, which has none, with this record; durable when it returns.
   */
  static write(directory: string, state: StateRecord): void {
    StateStore.createWith(path.join(directory, 'state'), state).close();
  }

  private static create(stateDirectory: string, nodeId: number): StateStore {
    const diskId = new Uint8Array(randomBytes(DISK_ID_BYTES));
    return StateStore.createWith(stateDirectory, {
      term: 0,
      votedFor: 0,
      nodeId,
      diskId,
      bootstrapRecord: null,
    });
  }

  private static createWith(stateDirectory: string, state: StateRecord): StateStore {
    const store = new StateStore(Environment.create(stateDirectory, FILE_BYTES), state);
    store.save(state);
    return store;
  }

  get current(): StateRecord {
    return this.state;
  }

  /** Invariant: the term never falls, and a vote never changes within its term (Raft §5.2). */
  saveHardState(term: number, votedFor: number): void {
    const stored = this.state;
    assert(term >= stored.term, 'state: the term never falls');
    const mayVote = term > stored.term || stored.votedFor === 0;
    assert(mayVote || votedFor === stored.votedFor, 'state: one vote per term');
    this.save({ ...this.state, term, votedFor });
  }

  saveBootstrapRecord(bootstrapRecord: Uint8Array): void {
    this.save({ ...this.state, bootstrapRecord });
  }

  markEncrypted(): void {
    this.save({ ...this.state, isEncrypted: true });
  }

  markTail(): void {
    this.save({ ...this.state, hasTail: true });
  }

  close(): void {
    this.environment.close();
  }

  private save(state: StateRecord): void {
    this.environment.commit(() => this.environment.put(KEY, encodeState(state)));
    this.state = state;
  }
}
