/**
 * Recovery from a lost administrator token. Whoever can write a member's data directory leaves the
 * hash of a new token there, and the node has it added to the principal `recovery` when it starts.
 */
import fs from 'node:fs';
import path from 'node:path';
import { newToken } from '../../net/bearer-token.js';
import type { Logger } from '../../observe/logger.js';
import { Commands } from '../../schema/commands.js';
import { ErrorCode } from '../../schema/errors.js';
import { ADMIN_ROLE } from '../../schema/verbs.js';
import { codeName } from '../../views/event-json.js';
import { operationOf } from '../../wire/client/encode.js';
import type { NodeRequests } from './node-requests.js';

export const RECOVERY_PRINCIPAL = 'recovery';
export const RECOVERY_TOKEN_MS = 3_600_000;

const FILE_NAME = 'recovery-token';
const CONTENT = /^([0-9a-f]{64}) (\d{1,15})\n$/;

/** The node's user must be able to read the file, whoever writes it and with whatever umask. */
function writeForNode(dataFolder: string, line: string): void {
  const file = path.join(dataFolder, FILE_NAME);
  fs.rmSync(file, { force: true });
  // With `wx`, root follows no link that the node's user may have put there.
  const handle = fs.openSync(file, 'wx');
  try {
    fs.fchmodSync(handle, 0o644);
    const { uid, gid } = fs.statSync(dataFolder);
    if (process.getuid?.() === 0) fs.fchownSync(handle, uid, gid);
    fs.writeFileSync(handle, line);
    fs.fsyncSync(handle);
  } finally {
    fs.closeSync(handle);
  }
}

/**
 * Returns the token, which is valid for RECOVERY_TOKEN_MS from now. Only its hash is written. Of
 * several nodes, the first to reach the leader has it added.
 */
export function writeRecoveryToken(...dataFolders: readonly string[]): string {
  const { token, hash } = newToken();
  const line = `${Buffer.from(hash).toString('hex')} ${Date.now() + RECOVERY_TOKEN_MS}\n`;
  for (const dataFolder of dataFolders) writeForNode(dataFolder, line);
  return token;
}

/** Has the token that waits in the data directory added, if there is one. */
export async function submitRecoveryToken(
  dataFolder: string,
  nodeId: number,
  requests: NodeRequests,
  logger: Logger,
): Promise<void> {
  const file = path.join(dataFolder, FILE_NAME);
  if (!fs.existsSync(file)) return;
  const [, hash, expiresAt] = CONTENT.exec(fs.readFileSync(file, 'latin1')) ?? [];
  if (hash === undefined || Number(expiresAt) <= Date.now()) {
    logger.error({}, 'the recovery token is damaged or has expired; run auth recover again');
    fs.rmSync(file);
    return;
  }
  const fields = { subject: RECOVERY_PRINCIPAL, actor: `node ${nodeId}`, reason: 'auth recover' };
  const head = (step: number): { request: string } => ({ request: `${hash.slice(0, 32)}-${step}` });
  const token = { tokenHash: Buffer.from(hash, 'hex'), expiresAt: Number(expiresAt) };
  // This ends the tokens of an earlier recovery. It is refused if there was none.
  await requests.send(operationOf(Commands.PrincipalRemove, fields, head(1)));
  await requests.send(
    operationOf(Commands.PrincipalSet, { ...fields, roles: ADMIN_ROLE }, head(2)),
  );
  const reply = await requests.send(
    operationOf(Commands.TokenAdd, { ...fields, ...token }, head(3)),
  );
  if (reply === null) return;
  fs.rmSync(file);
  // The request ids come from the token, so a mismatch means that another node was first.
  if (reply.code === ErrorCode.RequestMismatch) return;
  if (reply.code === ErrorCode.Ok) logger.warn({}, 'the recovery token is valid now');
  else logger.error({}, `the recovery token was refused: ${reply.message || codeName(reply.code)}`);
}
