/** Copies principals, tokens, roles, quotas, policies, settings and disabled names to a shard. */
import { isHoldfastError } from '../../client/errors.js';
import type { ShardConfigPage } from '../../replica/read/shard-reads.js';
import { Commands } from '../../schema/commands.js';
import { type Config, type ConfigChange, configChanges } from './config-changes.js';
import type { ShardLink } from './link.js';
import { conflict, within } from './refusal.js';
import { nameOf, type Shard, type ShardSet } from './shard-set.js';

/** A change can be refused until a later one has been made, as when the administrator changes. */
const ROUNDS_MAX = 4;

async function readConfig(link: ShardLink): Promise<Config> {
  let pages: ShardConfigPage[] = [];
  for (let position: number | null = 0; position !== null; ) {
    const page = (await link.ask(Commands.ShardConfig, { position }))[0] as ShardConfigPage;
    const isChanged = pages.some(({ digest }) => digest !== page.digest);
    pages = isChanged ? [] : [...pages, page];
    position = isChanged ? 0 : page.next_position;
  }
  const config = new Map<string, Map<string, unknown>>();
  for (const text of pages.flatMap(({ records }) => records)) {
    const [kind, name, record] = JSON.parse(text) as [string, string, unknown];
    config.set(kind, (config.get(kind) ?? new Map()).set(name, record));
  }
  return config;
}

/** Resolves with the refusals. */
async function send(link: ShardLink, changes: readonly ConfigChange[]): Promise<unknown[]> {
  const refusals: unknown[] = [];
  for (const [command, fields] of changes) {
    await link.change(command, fields as never).catch((error) => {
      if (!isHoldfastError(error, 'BAD_REQUEST') && !isHoldfastError(error, 'LIMIT')) throw error;
      refusals.push(error);
    });
  }
  return refusals;
}

export async function isConfigEqual(shards: readonly Shard[]): Promise<boolean> {
  const statuses = await Promise.all(shards.map(({ link }) => link.readStatus()));
  return new Set(statuses.map(({ config_digest }) => config_digest)).size <= 1;
}

export async function demandEqualConfig(shards: readonly Shard[]): Promise<void> {
  if (await isConfigEqual(shards)) return;
  throw conflict(
    `the configuration is not the same in ${shards.map(nameOf).join(', ')}; choose the right ` +
      'one with holdfast shard sync --config-from NAME',
  );
}

/** Makes the configuration of `to` that of `from`. Resolves with the number of changes it takes. */
export async function copyConfig(
  set: ShardSet,
  from: Shard,
  to: Shard,
  isDryRun = false,
): Promise<number> {
  if (await isConfigEqual([from, to])) return 0;
  let count = 0;
  let refusals: unknown[] = [];
  for (let round = 0; round <= ROUNDS_MAX; round += 1) {
    const [present, wanted] = await Promise.all([readConfig(to.link), readConfig(from.link)]);
    const { additions, removals } = configChanges(present, wanted);
    count ||= additions.length + removals.length;
    if (isDryRun || additions.length + removals.length === 0) return count;
    refusals = await send(to.link, additions);
    // The operator's credentials work there now, and the removals may revoke those used so far.
    if (to.link.operator !== set.operator) {
      to.link = set.link(to.link.addresses, set.operator, to.link.clusterId);
    }
    refusals.push(...(await send(to.link, removals)));
  }
  const context = `the configuration of ${nameOf(from)} cannot be copied`;
  throw within(context, refusals[0] ?? conflict('it keeps changing'));
}
