/** Copies principals, tokens, roles, quotas, policies, settings and disabled names to a shard. */
import { isHoldfastError } from '../../client/errors.js';
import { TOKEN_ID_DIGITS } from '../../core/locks/access/records.js';
import { type ConfigRecords, differingRecords } from '../../core/locks/shards/shared-config.js';
import type { ShardConfigPage } from '../../replica/read/shard-reads.js';
import { recordName } from '../../replica/read/sync-status.js';
import { Commands } from '../../schema/commands.js';
import { DETACHED_REQUEST } from '../../schema/shards/layout.js';
import { type Config, type ConfigChange, configChanges, widenings } from './config-changes.js';
import { demandLevel } from './levels.js';
import type { ShardLink } from './link.js';
import { conflict, within } from './refusal.js';
import { nameOf, type Shard, type ShardSet } from './shard-set.js';
import { awaitEqualConfig, isConfigEqual } from './sync-wait.js';

/** A change can be refused until a later one has been made, as when the administrator changes. */
const ROUNDS_MAX = 4;
const RECORDS_NAMED_MAX = 16;

interface Reading {
  readonly texts: readonly string[];
  readonly config: Config;
  /** The ids of the tokens that the shard knows to be revoked. */
  readonly revoked: readonly string[];
}

export async function readConfig(link: ShardLink): Promise<Reading> {
  let pages: ShardConfigPage[] = [];
  for (let position: number | null = 0; position !== null; ) {
    const page = (await link.ask(Commands.ShardConfig, { position }))[0] as ShardConfigPage;
    const isChanged = pages.some(({ digest }) => digest !== page.digest);
    pages = isChanged ? [] : [...pages, page];
    position = isChanged ? 0 : page.next_position;
  }
  const config = new Map<string, Map<string, unknown>>();
  const texts = pages.flatMap(({ records }) => records);
  for (const text of texts) {
    const [kind, name, record] = JSON.parse(text) as [string, string, unknown];
    config.set(kind, (config.get(kind) ?? new Map()).set(name, record));
  }
  return { texts, config, revoked: pages.at(-1)?.revoked ?? [] };
}

function named(keys: readonly string[]): string[] {
  const more = keys.length - RECORDS_NAMED_MAX;
  const first = keys.slice(0, RECORDS_NAMED_MAX).map((key) => recordName(key));
  return more > 0 ? [...first, `and ${more} more`] : first;
}

/**
 * Resolves with the refusals. Changes for a new cluster or a detached shard get CONFLICT once it
 * has joined, because they could then undo later ones.
 */
async function send({ link, map }: Shard, changes: readonly ConfigChange[]): Promise<unknown[]> {
  const idPrefix = map.attached && map.shards.length > 0 ? '' : DETACHED_REQUEST;
  const refusals: unknown[] = [];
  for (const [command, fields] of changes) {
    await link.change(command, fields as never, idPrefix).catch((error) => {
      if (!isHoldfastError(error, 'BAD_REQUEST') && !isHoldfastError(error, 'LIMIT')) throw error;
      refusals.push(error);
    });
  }
  return refusals;
}

/** Empty for a caller without the verb `auth`. */
async function differencesOf(shards: readonly Shard[]): Promise<string[]> {
  const readings = await Promise.allSettled(shards.map(({ link }) => readConfig(link)));
  const [first = [], ...others] = readings.flatMap((each) =>
    each.status === 'fulfilled' ? [each.value.texts] : [],
  );
  return named([...new Set(others.flatMap((texts) => differingRecords(first, texts)))]);
}

/** Throws CONFLICT if the shards' configurations still differ after pending changes arrive. */
export async function demandEqualConfig(set: ShardSet, shards: readonly Shard[]): Promise<void> {
  if (await awaitEqualConfig(set, shards)) return;
  // A shard below the feature level exchanges no changes, so advise its upgrade first.
  for (const shard of shards) await demandLevel(set, shard);
  const records = (await differencesOf(shards)).join(', ');
  throw conflict(
    `the configuration is not the same in ${shards.map(nameOf).join(', ')}` +
      `${records && ` (${records})`}; choose the right one with ` +
      'holdfast shard sync --config-from NAME',
  );
}

/** The records that would allow more at `to` if it got the configuration of `from`. */
export async function widenedBy(from: Shard, to: Shard): Promise<string[]> {
  const [present, wanted] = await Promise.all([readConfig(to.link), readConfig(from.link)]);
  return named(widenings(present.config, wanted.config));
}

/** Revokes in `to` the tokens that `from` has revoked, so that no copy brings them back. */
export async function takeRevocations(from: Shard, to: Shard): Promise<void> {
  const [{ revoked }, { config }] = await Promise.all([readConfig(from.link), readConfig(to.link)]);
  const valid = [...(config.get('token')?.keys() ?? [])].map((hash) =>
    hash.slice(0, TOKEN_ID_DIGITS),
  );
  const ids = new Set(revoked);
  const changes = valid
    .filter((id) => ids.has(id))
    .map((subject): ConfigChange => [Commands.TokenRevoke, { subject }]);
  await send(to, changes);
}

/** Returns `wanted`, plus the principals in `names` and their tokens from `present`. */
function withPrincipals(wanted: Config, present: Config, names: readonly string[]): Config {
  const config = new Map(wanted);
  for (const kind of ['principal', 'token'] as const) {
    const kept = [...(present.get(kind) ?? [])].filter(([name, record]) =>
      names.includes(kind === 'token' ? (record as ConfigRecords['token']).principal : name),
    );
    config.set(kind, new Map([...kept, ...(wanted.get(kind) ?? [])]));
  }
  return config;
}

/**
 * Makes the configuration of `to` that of `from`. Resolves with the number of changes it takes.
 * The principals in `keptNames` are not removed. If there are any, the link keeps its credentials.
 */
export async function copyConfig(
  set: ShardSet,
  from: Shard,
  to: Shard,
  isDryRun = false,
  keptNames: readonly string[] = [],
): Promise<number> {
  if (await isConfigEqual([from, to])) return 0;
  if (!isDryRun) await takeRevocations(to, from);
  let count = 0;
  let refusals: unknown[] = [];
  for (let round = 0; round <= ROUNDS_MAX; round += 1) {
    const [present, wanted] = await Promise.all([readConfig(to.link), readConfig(from.link)]);
    const goal = withPrincipals(wanted.config, present.config, keptNames);
    const { additions, removals } = configChanges(present.config, goal);
    count ||= additions.length + removals.length;
    if (isDryRun || additions.length + removals.length === 0) return count;
    refusals = await send(to, additions);
    // The operator's credentials work there now, and the removals may revoke those used so far.
    if (keptNames.length === 0) set.useOwnCredentials(to);
    refusals.push(...(await send(to, removals)));
  }
  const context = `the configuration of ${nameOf(from)} cannot be copied`;
  throw within(context, refusals[0] ?? conflict('it keeps changing'));
}
