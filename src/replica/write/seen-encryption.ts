/** Makes encryption required once the leader sees that every member, learners too, has a key. */
import {
  awaitsEncryption,
  FEATURE_LEVEL_SEEN_ENCRYPTION,
  SEEN_ENCRYPTED,
} from '../../core/locks/access/encryption-rule.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import { isServing } from '../base/context.js';
import { closeIfFull } from '../batches/batching.js';
import type { AdmissionContext } from './context.js';
import { addOwnOperation } from './own-operation.js';

interface ReportContext extends AdmissionContext {
  encryptionReportTerm: number;
}

const REPORT = {
  changes: `encryption=${SEEN_ENCRYPTED}`,
  actor: 'cluster',
  reason: 'every member has a master key, so a member without one gets no data',
};

/** Call it on each tick. One report is enough for a term, because only a new leader can lose it. */
export function reportEncryption(state: ReportContext): void {
  const { raft, machine, access } = state;
  if (!isServing(state) || state.encryptionReportTerm === raft.term) return;
  if (machine.featureLevel < FEATURE_LEVEL_SEEN_ENCRYPTION) return;
  if (!awaitsEncryption(machine.access) || raft.membershipIndex > state.appliedIndex) return;
  if (access.port.unencryptedMembers?.().length !== 0) return;
  state.encryptionReportTerm = raft.term;
  const request = `encryption-${raft.term}`;
  addOwnOperation(state, operationOf(Commands.SettingsSet, REPORT, { request }));
  closeIfFull(state);
  state.options.turn.soon();
}
