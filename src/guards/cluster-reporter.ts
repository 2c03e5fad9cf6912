/**
 * Reports refused writes to the cluster, where they appear in watches, the audit stream and
 * metrics. It adds no retries to the client's own; RefusalBatches counts failed reports.
 */

import type { Admin } from '../client/admin.js';
import { brand } from '../client/brand.js';
import { checkMethods } from './arguments.js';
import type { Refusal, RefusalReporter } from './refusals.js';

/**
 * @example
 * const refusals = new RefusalBatches(new ClusterReporter(client.admin));
 * const guard = new PostgresGuard(pool, { observer: refusals });
 */
export class ClusterReporter implements RefusalReporter {
  readonly #admin: Pick<Admin, 'reportRefusal'>;

  /** @param admin `client.admin` of a connected client. */
  constructor(admin: Pick<Admin, 'reportRefusal'>) {
    checkMethods('admin', admin, ['reportRefusal']);
    this.#admin = admin;
  }

  /** Resolves when the report is durable on a majority. Rejects with the client's error. */
  async report({ lock, resource, offered, seen, count }: Refusal): Promise<void> {
    const report = { token: offered, mark: seen, refusals: count, guard: resource };
    await this.#admin.reportRefusal(lock, report);
  }
}
brand(ClusterReporter, 'ClusterReporter');
