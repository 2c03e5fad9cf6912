/**
 * The dashboard's entry point: it keeps what outlives a view, and shows the view that the address
 * names. The page contacts only the node that serves it, and writes only in locks/force.ts.
 */

import { render } from 'preact';
import { useEffect, useMemo } from 'preact/hooks';
import { useAddress } from './address.js';
import { browser } from './browser.js';
import { Audit } from './events/audit.js';
import { useRecentEvents } from './events/recent-events.js';
import { Header } from './header.js';
import { useClockOffset, useHealth } from './health.js';
import { Locks } from './locks/locks.js';
import { Gate, type Login } from './login.js';
import { html } from './markup.js';
import { useSamples } from './overview/charts.js';
import { Overview } from './overview/overview.js';
import { allowsSome } from './rights.js';
import { ClientNames } from './sessions/client-names.js';
import { Sessions } from './sessions/sessions.js';
import type { ViewProps } from './view.js';
import { Waits } from './waits/waits.js';

const VIEWS = { '': Overview, locks: Locks, waits: Waits, sessions: Sessions, audit: Audit };
const TITLES = {
  '': 'Overview',
  locks: 'Locks',
  waits: 'Waits',
  sessions: 'Sessions',
  audit: 'Audit',
};

const container = browser.document.getElementById('app');

function Page({ login }: { login: Login }) {
  const { caller } = login;
  const may = (verb: string): boolean => allowsSome(caller, verb);
  const address = useAddress();
  const view = Object.hasOwn(VIEWS, address.view) ? (address.view as keyof typeof VIEWS) : '';
  const health = useHealth(may('status'));
  const shown: ViewProps = {
    caller,
    address,
    health: health.value,
    clockOffsetMs: useClockOffset(health),
    samples: useSamples(may('metrics')),
    recent: useRecentEvents(may('watch')),
    clients: useMemo(() => new ClientNames(), []),
    isAdmin: container?.getAttribute('data-admin') === 'yes',
  };
  useEffect(() => browser.scrollTo(0, 0), [view]);
  const isSilent = health.problem !== '' || login.isSilent;
  return html`<${Header} login=${login} titles=${TITLES} view=${view} health=${health.value}
      silentSinceMs=${isSilent ? health.atMs || login.heardAtMs : null}
      problem=${health.problem} isStreaming=${shown.recent.isOpen || !may('watch')} />
    <main class=${isSilent ? 'stale' : ''}><${VIEWS[view]} ...${shown} /></main>`;
}

if (container !== null) {
  render(html`<${Gate} page=${Page} />`, container as unknown as Parameters<typeof render>[1]);
}
