/** Reads the state record without LMDB, and checks its disk id against the bootstrap record. */

import path from 'node:path';
import { hexOf } from '../../collections/bytes.js';
import { type BootstrapRecord, decodeBootstrap } from '../../wire/disk/bootstrap-record.js';
import { hiddenState } from '../log/hidden-commit.js';
import { PageDamage } from '../log/pages.js';
import { decodeState, type StateRecord } from '../log/state-record.js';
import { PageFile } from './page-file.js';

const KEY = 0;

/** The identity of a data directory, as far as it is readable. */
export interface Identity {
  readonly state: StateRecord | null;
  readonly bootstrapRecord: BootstrapRecord | null;
  /** What is wrong, empty when nothing is. */
  readonly found: readonly string[];
}

export function statePath(dataDirectory: string): string {
  return path.join(dataDirectory, 'state');
}

export function readIdentity(dataDirectory: string): Identity {
  const state = readState(statePath(dataDirectory));
  if (typeof state === 'string') return { state: null, bootstrapRecord: null, found: [state] };
  if (state.bootstrapRecord === null) return { state, bootstrapRecord: null, found: [] };
  const bootstrapRecord = decodeBootstrap(state.bootstrapRecord);
  if (typeof bootstrapRecord === 'string') {
    return { state, bootstrapRecord: null, found: [`the bootstrap record ${bootstrapRecord}`] };
  }
  return { state, bootstrapRecord, found: membershipFaults(state, bootstrapRecord) };
}

function readState(stateDirectory: string): StateRecord | string {
  let file: PageFile | null = null;
  try {
    file = PageFile.open(stateDirectory);
    for (const item of file.walk()) {
      if (item.kind === 'damage') return item.found;
      if (item.key !== KEY) continue;
      const state = decodeState(item.value);
      if (typeof state === 'string') return `the record ${state}`;
      return hiddenState(stateDirectory, state) ?? state;
    }
    return 'the record is missing';
  } catch (error) {
    if (error instanceof PageDamage) return error.message;
    throw error;
  } finally {
    file?.close();
  }
}

/** The other members would reject a disk id that is not in the record. */
function membershipFaults(state: StateRecord, bootstrapRecord: BootstrapRecord): string[] {
  const { nodeId } = state;
  const member = bootstrapRecord.members.find((each) => each.nodeId === nodeId);
  if (member === undefined) return [`node ${nodeId} is not a member in the bootstrap record`];
  const [known, own] = [hexOf(member.diskId), hexOf(state.diskId)];
  if (known === own) return [];
  return [`the disk id is ${own}, the members know node ${nodeId} by ${known}`];
}
