/**
 * Makes room for a principal's new token by revoking its expired ones. The lock machine has no wall
 * clock, so the leader logs the revocations, in the same entry and ahead of the new token.
 */
import { subjectOf } from '../../core/locks/access/change.js';
import { TOKEN_ID_DIGITS, TOKENS_PER_PRINCIPAL_MAX } from '../../core/locks/access/records.js';
import { EXPIRY_REQUEST } from '../../core/locks/sync/own-changes.js';
import { Commands } from '../../schema/commands.js';
import { operationOf } from '../../wire/client/encode.js';
import { Tally } from '../connections/in-flight.js';
import { settledIndex } from '../quotas/context.js';
import type { AdmissionContext } from './context.js';
import { addOwnOperation } from './own-operation.js';

/** Call it when `state.command`, which adds a token, has been admitted. */
export function makeRoomForToken(state: AdmissionContext): void {
  const { newTokens } = state.accounts;
  newTokens.settle(settledIndex(state));
  newTokens.add(state.raft.lastIndex + 1, 1 << Tally.Operations);
  const tokens = state.machine.access.get('principal', subjectOf(state.command))?.tokens ?? [];
  if (tokens.length + newTokens.count(Tally.Operations) <= TOKENS_PER_PRINCIPAL_MAX) return;
  const unixMs = state.access.port.unixMs();
  for (const { hash, expiresAt } of tokens) {
    if (expiresAt === 0 || expiresAt > unixMs) continue;
    const subject = hash.slice(0, TOKEN_ID_DIGITS);
    const fields = { subject, actor: 'cluster', reason: 'the token has expired' };
    // The request id is fixed, so a second revocation in flight is a retry and is not refused.
    const request = `${EXPIRY_REQUEST}${subject}-${expiresAt}`;
    addOwnOperation(state, operationOf(Commands.TokenRevoke, fields, { request }));
  }
}
