/** Leaves a recovery token in a data directory, after checking that it is a member's. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import {
  RECOVERY_PRINCIPAL,
  RECOVERY_TOKEN_MS,
  writeRecoveryToken,
} from '../../server/security/recovery-token.js';
import { readIdentity, statePath } from '../../storage/scrub/state-check.js';
import { CliError } from '../terminal/exit-codes.js';
import { OptionError } from '../terminal/option-error.js';

export interface Recovery {
  readonly token: string;
  readonly principal: string;
  /** The node to restart. */
  readonly nodeId: number;
  /** Wall clock, ms since 1970. */
  readonly expiresAtMs: number;
}

/** The node may be running. Throws OptionError, or CliError FOLDER_UNUSABLE. */
export function recoverAccess(directory: string): Recovery {
  if (!existsSync(statePath(directory))) {
    const inner = path.join(directory, 'node-1');
    const advice = existsSync(statePath(inner)) ? `; give one node’s, such as ${inner}` : '';
    throw new OptionError('--data', `${directory} is not a readable data directory${advice}`);
  }
  const { state, bootstrapRecord, found } = readIdentity(directory);
  if (state === null || bootstrapRecord === null) {
    const why = found[0] ?? 'its node has not joined a cluster';
    throw new OptionError('--data', `${directory} is not the data directory of a member: ${why}`);
  }
  const expiresAtMs = Date.now() + RECOVERY_TOKEN_MS;
  try {
    const token = writeRecoveryToken(directory);
    return { token, principal: RECOVERY_PRINCIPAL, nodeId: state.nodeId, expiresAtMs };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const advice = 'run this as the node’s user or as root';
    throw new CliError('FOLDER_UNUSABLE', `cannot write to ${directory} (${code}); ${advice}`);
  }
}
