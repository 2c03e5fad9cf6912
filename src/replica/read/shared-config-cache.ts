/** Keeps the shared configuration and its digest, which the other shards ask for twice a second. */
import type { AccessTable } from '../../core/locks/access/access-table.js';
import { digestOfTexts } from '../../schema/shards/layout.js';
import type { AccessContext } from '../access/context.js';

export interface SharedConfig {
  readonly records: readonly string[];
  readonly digest: string;
}

function nextExpiryMs(access: AccessTable, unixMs: number): number {
  let next = Number.POSITIVE_INFINITY;
  for (const { tokens } of access.all('principal').values()) {
    for (const { expiresAt } of tokens) if (expiresAt > unixMs) next = Math.min(next, expiresAt);
  }
  return next;
}

export class SharedConfigCache {
  private table: AccessTable | null = null;
  private version = '';
  private untilMs = 0;
  private config: SharedConfig = { records: [], digest: '' };

  of({ machine, access }: Pick<AccessContext, 'machine' | 'access'>): SharedConfig {
    const unixMs = access.port.unixMs();
    const disabled = machine.readRules().map(({ revision }) => revision);
    const version = JSON.stringify([machine.access.version, machine.settings, disabled]);
    if (this.table !== machine.access || this.version !== version || unixMs >= this.untilMs) {
      const records = machine.sharedConfig(unixMs);
      this.table = machine.access;
      this.version = version;
      this.untilMs = nextExpiryMs(machine.access, unixMs);
      this.config = { records, digest: digestOfTexts(records) };
    }
    return this.config;
  }
}
