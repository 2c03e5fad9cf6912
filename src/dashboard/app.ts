/**
 * The dashboard's entry point: it keeps what outlives a view, and shows the view that the address
 * names. The page contacts only the node that serves it, and writes only in locks/force.ts.
 */

import { render } from 'preact';
import { useEffect, useMemo } from 'preact/hooks';
import { Access } from './access/access.js';
import { type Address, useAddress } from './address.js';
import { browser } from './browser.js';
import { Audit } from './events/audit.js';
import { useRecentEvents } from './events/recent-events.js';
import { Header } from './header.js';
import { useClockOffset, useHealth } from './health.js';
import { useLeaderless } from './leaderless.js';
import { Limits } from './limits/limits.js';
import { Locks } from './locks/locks.js';
import { Gate, type Login } from './login.js';
import { html } from './markup.js';
import { useSamples } from './overview/history.js';
import { Overview } from './overview/overview.js';
import { allowsSome } from './rights.js';
import { ClientNames } from './sessions/client-names.js';
import { Sessions } from './sessions/sessions.js';
import type { Scope } from './shards/scope.js';
import { type ShardMap, useShardMap } from './shards/shard-map.js';
import { useShardStates } from './shards/shard-states.js';
import { Shards } from './shards/shards.js';
import type { ViewProps } from './view.js';
import { Waits } from './waits/waits.js';

const VIEWS = {
  '': Overview,
  locks: Locks,
  waits: Waits,
  sessions: Sessions,
  limits: Limits,
  access: Access,
  audit: Audit,
  shards: Shards,
};
const TITLES = {
  '': 'Overview',
  locks: 'Locks',
  waits: 'Waits',
  sessions: 'Sessions',
  limits: 'Limits',
  access: 'Access',
  audit: 'Audit',
};
/** The views that cannot show all shards at once, because their cursors belong to one shard. */
const VIEWS_OF_ONE_SHARD = ['sessions', 'limits', 'audit'];

const container = browser.document.getElementById('app');

interface Given {
  readonly login: Login;
  readonly address: Address;
  readonly map: ShardMap | null;
  readonly scope: Scope;
}

function ScopedPage({ login, address, map, scope }: Given) {
  const { caller } = login;
  const may = (verb: string): boolean => allowsSome(caller, verb);
  const titles = scope.shard === '' ? TITLES : { ...TITLES, shards: 'Shards' };
  const view = Object.hasOwn(titles, address.view) ? (address.view as keyof typeof VIEWS) : '';
  const health = useHealth(may('status'), scope.shard);
  // Only the serving node's shard counts here. Another shard's failure shows in its own state.
  const problem = scope.shard === scope.own ? health.problem : '';
  const isSilent = problem !== '' || login.isSilent;
  const leaderless = useLeaderless(may('status'), health.value, scope);
  const shown: ViewProps = {
    caller,
    address,
    scope,
    health: health.value,
    isSilent,
    clockOffsetMs: useClockOffset(health),
    samples: useSamples(may('metrics'), scope),
    recent: useRecentEvents(may('watch'), scope),
    clients: useMemo(() => new ClientNames(), []),
    map,
    isAdmin: container?.getAttribute('data-admin') === 'yes',
  };
  useEffect(() => browser.scrollTo(0, 0), [view]);
  const isStale = login.isSilent || (view !== 'shards' && health.problem !== '');
  return html`<${Header} login=${login} titles=${titles} view=${view} health=${health.value}
      silentSinceMs=${isSilent ? health.atMs || login.heardAtMs : null} problem=${problem}
      scope=${scope} offersAll=${!VIEWS_OF_ONE_SHARD.includes(view)} recent=${shown.recent}
      leaderless=${leaderless} />
    <main class=${isStale ? 'stale' : ''}><${VIEWS[view]} ...${shown} /></main>`;
}

function Page({ login }: { login: Login }) {
  const address = useAddress();
  const { value: map, isLoading } = useShardMap();
  const shards = map !== null && map.shards.length > 1 ? map.shards : [];
  const states = useShardStates(shards, allowsSome(login.caller, 'status'));
  const chosen = shards.find(({ name }) => name === address.parameters['shard'])?.name;
  const own = (shards.length > 0 && map?.shard) || '';
  const scope = { states, own, shard: chosen ?? own, isAll: own !== '' && chosen === undefined };
  // The key discards all that was read from other shards.
  const key = `${scope.shard} ${scope.isAll}`;
  return !isLoading && html`<${ScopedPage} key=${key} ...${{ login, address, map, scope }} />`;
}

if (container !== null) {
  render(html`<${Gate} page=${Page} />`, container as unknown as Parameters<typeof render>[1]);
}
