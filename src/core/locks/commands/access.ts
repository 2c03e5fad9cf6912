/**
 * The commands that change the access state and the settings, and the notes of the audit stream.
 * Their events have no lock name, so only a reader of every lock sees them.
 */

import { byteText } from '../../../collections/byte-text.js';
import { OutcomeCode } from '../../../schema/errors.js';
import { EventKind } from '../../../schema/events.js';
import { type AccessRule, Change, listOf, type RuleViolation } from '../access/change.js';
import { removeBinding, removeIssuer, setBinding, setIssuer } from '../access/identity-rules.js';
import { setPolicy } from '../access/policy-rules.js';
import {
  addToken,
  disableAuth,
  enableAuth,
  initializeAuth,
  removePrincipal,
  revokeToken,
  setPrincipal,
} from '../access/principal-rules.js';
import { grantToRole, removeRole, revokeFromRole } from '../access/role-rules.js';
import { setQuota, setSettings } from '../access/setting-rules.js';
import { type Command, PRINCIPAL_CLUSTER } from '../command.js';
import { refuseField } from '../dedup/requests.js';
import { endRevokedWaits } from '../grants/revoked-names.js';
import type { MachineState } from '../machine-state.js';
import type { Outcome } from '../outcome.js';
import { namedEvent, onceShared } from './admin.js';
import type { Handler } from './handler.js';

/** Runs `rule` and keeps its writes. Returns the change, or null after it has refused. */
function tryChange(
  state: MachineState,
  command: Command,
  outcome: Outcome,
  rule: AccessRule,
): Change | null {
  const change = new Change(state.access, state.featureLevel);
  const refusal: RuleViolation | null = change.finish(rule(change, command));
  // A change may visit every record: too short for a job, but a slice must not do many of them.
  state.jobs.stepsLeft -= state.access.count >> 4;
  if (refusal === null) return change;
  refuseField(outcome, refusal.code, refusal.field);
  outcome.message = refusal.message;
  return null;
}

function changeBy(rule: AccessRule, kind: EventKind = EventKind.Access): Handler {
  return onceShared((state, command, outcome) => {
    const change = tryChange(state, command, outcome, rule);
    if (change?.isEmpty === false) outcome.revision = namedEvent(state, command, kind).revision;
  });
}

/** For a change that can take the verb `lock` away. */
function narrowBy(rule: AccessRule): Handler {
  return onceShared((state, command, outcome) => {
    if (tryChange(state, command, outcome, rule)?.isEmpty !== false) return;
    outcome.revision = namedEvent(state, command, EventKind.Access).revision;
    state.jobs.after(endRevokedWaits(state));
  });
}

export function ofCluster(rule: Handler): Handler {
  return (state, command, outcome) => {
    if (command.principal === PRINCIPAL_CLUSTER) rule(state, command, outcome);
    else outcome.code = OutcomeCode.Forbidden;
  };
}

function applySender(state: MachineState, command: Command): void {
  const tokenId = byteText(command.bytes, command.byTokenIdOffset, command.byTokenIdBytes);
  const place = { index: state.appliedIndex, position: state.events.position };
  const bindingName = byteText(command.bytes, command.byBindingOffset, command.byBindingBytes);
  state.sender = { ...place, tokenId, bindingName, isSentOnce: command.sentOnce };
}

function applyTokensUsed({ access, jobs }: MachineState, command: Command): void {
  for (const id of listOf(command, command.tokenIdsOffset, command.tokenIdsBytes)) {
    if (access.ownerOfToken(id) !== undefined) access.put('use', id, command.usedAt);
    jobs.stepsLeft -= 1;
  }
}

function applySettingsSet(state: MachineState, command: Command, outcome: Outcome): void {
  const settings = { ...state.settings };
  const change = tryChange(state, command, outcome, (each) =>
    setSettings(each, command, settings, state.featureLevel),
  );
  if (change === null) return;
  if (change.isEmpty && JSON.stringify(settings) === JSON.stringify(state.settings)) return;
  Object.assign(state.settings, settings);
  state.ended.resize(settings.endedLeasesMax);
  outcome.revision = namedEvent(state, command, EventKind.Settings).revision;
}

function applyPolicySet(state: MachineState, command: Command, outcome: Outcome): void {
  const rule: AccessRule = (change) => setPolicy(change, command, state.revision + 1);
  if (tryChange(state, command, outcome, rule)?.isEmpty !== false) return;
  outcome.revision = namedEvent(state, command, EventKind.Settings).revision;
}

/** Changes no state; only emits an event. */
function applyNote(state: MachineState, command: Command): void {
  const isRefusal = command.code !== OutcomeCode.Ok;
  const event = namedEvent(state, command, isRefusal ? EventKind.Refused : EventKind.Read);
  event.cause = command.code;
  event.principal = command.caller;
}

export const ACCESS_HANDLERS = {
  PrincipalSet: narrowBy(setPrincipal),
  PrincipalRemove: narrowBy(removePrincipal),
  TokenAdd: changeBy(addToken),
  TokenRevoke: changeBy(revokeToken),
  RoleGrant: changeBy(grantToRole),
  RoleRevoke: narrowBy(revokeFromRole),
  RoleRemove: changeBy(removeRole),
  AuthEnable: narrowBy(enableAuth),
  AuthDisable: changeBy(disableAuth),
  QuotaSet: changeBy(setQuota, EventKind.Settings),
  PolicySet: onceShared(applyPolicySet),
  SettingsSet: onceShared(applySettingsSet),
  IssuerSet: changeBy(setIssuer),
  IssuerRemove: changeBy(removeIssuer),
  BindingSet: changeBy(setBinding),
  BindingRemove: changeBy(removeBinding),
  AuthInit: ofCluster(narrowBy(initializeAuth)),
  TokensUsed: ofCluster(applyTokensUsed),
  Sender: ofCluster(applySender),
  Note: ofCluster(applyNote),
};
