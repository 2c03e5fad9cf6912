/**
 * Encodes an explain reply: lock|nil, events, request|nil, lease|nil, revision, applied_index, the
 * disabling rule, the events' attributions, and grants_from|nil.
 */

import type { LockReading, RuleReading } from '../../core/locks/queries/lock-state.js';
import type { LeaseReading, LookupState } from '../../core/locks/queries/lookups.js';
import { OutcomeCode } from '../../schema/errors.js';
import { LOCK_ROW, RULE_ROW } from '../../schema/rows/lock-rows.js';
import type { OutBuffer } from '../msgpack/out-buffer.js';
import { decodeText } from '../msgpack/utf8.js';
import type { PackValue } from '../msgpack/writer.js';
import { encodeFields } from './reply.js';
import { packRow } from './rows.js';

/** The state of a request. */
export interface RequestReading {
  /** `session_gone`: the request's session never existed, or has ended and been forgotten. */
  readonly state: LookupState | 'session_gone';
  /** The result code, if the state is `done`. */
  readonly code: number;
  readonly place: number;
  readonly token: number;
  readonly revision: number;
}

export interface ExplainFacts {
  readonly clusterTime: number;
  readonly lock: LockReading | null;
  /** Event rows, the oldest first. */
  readonly events: readonly PackValue[];
  readonly request: RequestReading | null;
  readonly lease: LeaseReading | null;
  readonly revision: number;
  readonly appliedIndex: number;
  /** Null or absent: no rule disables the lock. */
  readonly rule?: RuleReading | null;
  /** The attributions of the events and of the lease's end: see attributionIn. */
  readonly attributions?: readonly PackValue[];
  /** Cluster time before which nothing is granted, 0 for no such time. */
  readonly grantsFrom: number;
}

export function encodeExplanation(out: OutBuffer, correlation: number, facts: ExplainFacts): void {
  const { clusterTime, lock, events, request, lease, revision, appliedIndex } = facts;
  const { rule = null, attributions = [], grantsFrom } = facts;
  encodeFields(out, correlation, OutcomeCode.Ok, clusterTime, [
    lock === null ? null : packRow(LOCK_ROW, lock),
    events,
    request && [request.state, request.code, request.place, request.token, request.revision],
    lease && leaseRow(lease),
    revision,
    appliedIndex,
    rule === null ? null : packRow(RULE_ROW, rule),
    attributions,
    grantsFrom > clusterTime ? grantsFrom : null,
  ]);
}

function leaseRow({ state, name, token, deadline, cause, revision }: LeaseReading): PackValue {
  return [state, name === null ? null : decodeText(name), token, deadline, cause, revision];
}
