/**
 * The administrator of `holdfast dev --auth`, whose token is kept beside the nodes' data
 * directories. A restart goes through a recovery token, so it works even if that file was lost or
 * its token revoked.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { isHoldfastError } from '../../client/errors.js';
import { Commands } from '../../schema/commands.js';
import { ErrorReason } from '../../schema/reasons.js';
import {
  DEV_RECOVERY_PRINCIPAL,
  RESTORE_TOKEN_FILE,
  writeRecoveryToken,
} from '../../server/security/recovery-token.js';
import { readSecurityRecord, SecurityRefused } from '../../server/security/security-record.js';
import { ifThere } from '../../storage/if-exists.js';
import type { Json } from '../../views/event-json.js';
import { operationOf } from '../../wire/client/encode.js';
import type { CommandCredentials } from '../cluster/credentials.js';
import { NodeCall } from '../cluster/node-call.js';
import { clientAddresses, type LocalNode } from './layout.js';
import { LOCAL_ADMINISTRATOR, setUpAdministrator } from './local-administrator.js';

const POLL_MS = 50;
const NODE_TIMEOUT_MS = 2_000;

/** A node with a damaged record says so itself when it is started. */
function sawAuthEnabled({ dataDirectory }: LocalNode): boolean {
  try {
    return readSecurityRecord(dataDirectory).isAuthEnabled;
  } catch (error) {
    if (error instanceof SecurityRefused) return false;
    throw error;
  }
}

/** True if the node enforces authentication and knows the token, or is no longer a member. */
async function isSettled(node: LocalNode, credentials: CommandCredentials): Promise<boolean> {
  const call = await NodeCall.open(node.client, NODE_TIMEOUT_MS, { credentials });
  try {
    if (!call.handshake.members.some(({ nodeId }) => nodeId === node.nodeId)) return true;
    const [answer] = (await call.request(operationOf(Commands.WhoAmI, {}))).fields;
    return (answer as Json)['principal'] === LOCAL_ADMINISTRATOR;
  } finally {
    call.close();
  }
}

/** A restored cluster admits the administrator only when its operator has opened it. */
function isUnopened(error: unknown): boolean {
  return isHoldfastError(error) && error.details.reason === ErrorReason.AwaitingAuth;
}

export class DevAuth {
  readonly tokenFile: string;
  /** What lets `dev` ask the nodes for their status. */
  readonly credentials: CommandCredentials;
  private readonly earlierToken: string | undefined;
  private readonly recoveryToken: string | undefined;
  private readonly isNewlyRestored: boolean;

  /** Call it before the nodes start. A cluster that has authentication keeps it without --auth. */
  constructor(
    directory: string,
    private readonly nodes: readonly LocalNode[],
    private readonly isWanted: boolean,
    private readonly tls: CommandCredentials = {},
  ) {
    this.tokenFile = path.join(directory, 'admin.token');
    const isKept = existsSync(this.tokenFile);
    this.earlierToken = (isKept && readFileSync(this.tokenFile, 'utf8').trim()) || undefined;
    const secured = nodes.filter(sawAuthEnabled).map(({ dataDirectory }) => dataDirectory);
    const token =
      secured.length === 0 ? undefined : writeRecoveryToken(secured, DEV_RECOVERY_PRINCIPAL);
    this.recoveryToken = token;
    // Restored nodes have not noted yet that they need credentials.
    const restored = () => readFileSync(path.join(directory, RESTORE_TOKEN_FILE), 'utf8').trim();
    const known = token ?? ifThere(restored, undefined);
    this.isNewlyRestored = known !== token;
    this.credentials = { ...tls, ...(known && { authToken: () => known }) };
  }

  /**
   * Call it once a leader serves. Resolves with the administrator's token when every running node
   * requires credentials, or with null for a cluster without authentication.
   */
  async enforce(isRunning: (node: LocalNode) => boolean): Promise<string | null> {
    const { recoveryToken, earlierToken, nodes, tls } = this;
    if (this.isNewlyRestored || (!this.isWanted && recoveryToken === undefined)) return null;
    const token = await setUpAdministrator({
      endpoints: clientAddresses(nodes),
      tls: tls.tls,
      actor: 'holdfast dev',
      temporary: recoveryToken
        ? { principal: DEV_RECOVERY_PRINCIPAL, token: recoveryToken }
        : undefined,
      earlierToken,
      isOptional: !this.isWanted,
      keep: (made) => {
        rmSync(this.tokenFile, { force: true });
        writeFileSync(this.tokenFile, `${made}\n`, { mode: 0o600, flush: true });
      },
    });
    if (token === null) return null;
    const credentials = { ...tls, authToken: () => token };
    for (const node of nodes) {
      while (isRunning(node) && !(await isSettled(node, credentials).catch(isUnopened))) {
        await delay(POLL_MS);
      }
    }
    return token;
  }
}
