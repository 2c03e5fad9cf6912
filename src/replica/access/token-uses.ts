/**
 * Logs the last use of each token, so that an operator can tell which ones to revoke. To keep
 * the log small, a use is reported only if the recorded one is an hour old.
 */
import type { AccessTable } from '../../core/locks/access/access-table.js';
import { TOKEN_ID_DIGITS } from '../../core/locks/access/records.js';
import { Commands } from '../../schema/commands.js';
import { USED_TOKENS_MAX } from '../../schema/identity-commands.js';
import { operationOf } from '../../wire/client/encode.js';
import type { Connection } from '../connections/connection.js';
import type { Credential, Identity } from '../connections/identity.js';
import type { SecurityPort } from '../ports.js';

const PRECISION_MS = 3_600_000;
const REPORT_MS = 1_000;
/** An open connection counts as a use, so all connections are scanned this often. */
const SWEEP_MS = 300_000;

export class TokenUses {
  /** The hashes of the tokens that were presented since the last sweep. */
  private readonly seen = new Set<string>();
  private readonly unreported = new Set<string>();
  private nextReportMs = 0;
  private nextSweepMs = 0;

  constructor(private readonly port: SecurityPort) {}

  add({ tokenHash, signed }: Credential, { kind }: Identity): void {
    if (kind !== 'named' || tokenHash === null || signed || this.seen.has(tokenHash)) return;
    this.seen.add(tokenHash);
    this.unreported.add(tokenHash);
  }

  onTick(table: AccessTable, connections: Iterable<Connection>, nowMs: number): void {
    if (nowMs >= this.nextSweepMs) {
      this.nextSweepMs = nowMs + SWEEP_MS;
      this.seen.clear();
      for (const { credential, identity } of connections) this.add(credential, identity);
    }
    if (this.unreported.size === 0 || nowMs < this.nextReportMs) return;
    this.nextReportMs = nowMs + REPORT_MS;
    const usedAt = Math.floor(this.port.unixMs());
    const ids: string[] = [];
    for (const hash of this.unreported) {
      this.unreported.delete(hash);
      const id = hash.slice(0, TOKEN_ID_DIGITS);
      if (Math.abs(usedAt - (table.get('use', id) ?? -Infinity)) >= PRECISION_MS) ids.push(id);
      if (ids.length === USED_TOKENS_MAX) break;
    }
    if (ids.length === 0) return;
    this.port.submitUses?.(operationOf(Commands.TokensUsed, { tokenIds: ids.join(), usedAt }));
  }
}
