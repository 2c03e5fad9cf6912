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
import { Limits } from './limits/limits.js';
import { Locks } from './locks/locks.js';
import { Gate, type Login } from './login.js';
import { html } from './markup.js';
import { showShard } from './node.js';
import { useSamples } from './overview/charts.js';
import { Overview } from './overview/overview.js';
import { allowsSome } from './rights.js';
import { ClientNames } from './sessions/client-names.js';
import { Sessions } from './sessions/sessions.js';
import { chosenShard, type ShardMap, useShardMap } from './shards/shard-map.js';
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

const container = browser.document.getElementById('app');

function ShardPage(given: { login: Login; address: Address; map: ShardMap | null; shard: string }) {
  const { login, address, map, shard } = given;
  const { caller } = login;
  const may = (verb: string): boolean => allowsSome(caller, verb);
  const titles = shard === '' ? TITLES : { ...TITLES, shards: 'Shards' };
  const view = Object.hasOwn(titles, address.view) ? (address.view as keyof typeof VIEWS) : '';
  const health = useHealth(may('status'));
  const shown: ViewProps = {
    caller,
    address,
    health: health.value,
    clockOffsetMs: useClockOffset(health),
    samples: useSamples(may('metrics')),
    recent: useRecentEvents(may('watch')),
    clients: useMemo(() => new ClientNames(), []),
    map,
    isAdmin: container?.getAttribute('data-admin') === 'yes',
  };
  useEffect(() => browser.scrollTo(0, 0), [view]);
  const isSilent = health.problem !== '' || login.isSilent;
  const isStale = view === 'shards' ? login.isSilent : isSilent;
  return html`<${Header} login=${login} titles=${titles} view=${view} health=${health.value}
      silentSinceMs=${isSilent ? health.atMs || login.heardAtMs : null} map=${map} shard=${shard}
      problem=${health.problem} isStreaming=${shown.recent.isOpen || !may('watch')} />
    <main class=${isStale ? 'stale' : ''}><${VIEWS[view]} ...${shown} /></main>`;
}

function Page({ login }: { login: Login }) {
  const address = useAddress();
  const { value: map, isLoading } = useShardMap();
  const shard = chosenShard(map, address.parameters['shard']);
  showShard(shard);
  // The key discards all that was read from another shard.
  return !isLoading && html`<${ShardPage} key=${shard} ...${{ login, address, map, shard }} />`;
}

if (container !== null) {
  render(html`<${Gate} page=${Page} />`, container as unknown as Parameters<typeof render>[1]);
}
