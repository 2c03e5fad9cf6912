/** What every view begins with: navigation, the state of the cluster, and its warnings. */

import { useEffect } from 'preact/hooks';
import { printable } from '../views/shell-quote.js';
import { linkTo } from './address.js';
import { browser } from './browser.js';
import { formatDuration, formatTime } from './format.js';
import { type Health, toneOf, upOf } from './health.js';
import { Brand, type Login, Who } from './login.js';
import { html } from './markup.js';
import { NO_ANSWER } from './node.js';
import { type ShardMap, ShardSelector } from './shards/shard-map.js';

interface Shown {
  readonly login: Login;
  /** The titles of the views, by their names in the address. */
  readonly titles: Readonly<Record<string, string>>;
  readonly view: string;
  readonly health: Health | null;
  /** When the node last answered, by Date.now(); null while it does. */
  readonly silentSinceMs: number | null;
  /** Why the health could not be read; '' if it could. */
  readonly problem: string;
  readonly isStreaming: boolean;
  readonly map: ShardMap | null;
  /** The shard that is shown; '' without shards. */
  readonly shard: string;
}

function ClusterState({ health, isStale }: { health: Health; isStale: boolean }) {
  const { leader_id: leader } = health;
  // What a silent node last said must not look like good news.
  if (isStale) return html`<a class="pill" id="up" href="#/">was ${upOf(health)}</a>`;
  return html`<a class="pill dot ${toneOf(health)}" id="up" href="#/">${upOf(health)}</a>
    <span class=${leader === null ? 'pill critical' : 'pill minor'} id="leader">
      ${leader === null ? 'no leader' : `node ${leader} leads`}
    </span>`;
}

function Notices({ health, silentSinceMs, problem, login, map, shard }: Shown) {
  if (problem !== '' && !login.isSilent && shard !== '' && shard !== map?.shard) {
    return html`<p class="notice critical" id="stale">
      <b>The shard ${shard} cannot be read from here.</b> ${problem !== NO_ANSWER && problem}
    </p>`;
  }
  if (silentSinceMs !== null) {
    const node = health === null ? 'The node that serves this page' : `Node ${health.node}`;
    const age = `What is shown is from ${formatTime(silentSinceMs)}.`;
    return html`<p class="notice critical" id="stale">
      <b>${node} does not answer.</b> ${problem !== NO_ANSWER && problem} ${age}
      ${health?.members.length !== 1 && ' Try the dashboard of another member.'}
    </p>`;
  }
  const left = ` Time left: ${formatDuration(health?.grace_ms_left ?? 0)}.`;
  return health?.warnings.map(
    ({ code, severity, message }) => html`<p class="notice ${severity}" data-code=${code}>
      ${printable(message)}${code === 'grace' ? html`<b aria-live="off">${left}</b>` : ''}
      ${code === 'grace' && html` To shorten it, see <code>holdfast admin shorten-grace</code>.`}
    </p>`,
  );
}

export function Header(shown: Shown) {
  const { login, titles, view, health, silentSinceMs, isStreaming, map, shard } = shown;
  const isStale = silentSinceMs !== null;
  const state = isStale ? 'No answer' : health && upOf(health);
  const title = [state, titles[view], shard, 'Holdfast'].filter(Boolean).join(' · ');
  useEffect(() => {
    browser.document.title = title;
  }, [title]);
  const stream = isStreaming ? ['good', 'live'] : ['warning', 'connecting'];
  const connection = health?.leader_id === null ? ['warning', 'outdated'] : stream;
  const [tone, label] = isStale ? ['critical', 'no answer'] : connection;
  return html`<header>
      <${Brand} />
      <nav aria-label="Views">
        ${Object.entries(titles).map(
          ([name, text]) =>
            html`<a href=${linkTo(name)} aria-current=${name === view && 'page'}>${text}</a>`,
        )}
      </nav>
      ${shard !== '' && html`<${ShardSelector} map=${map} shard=${shard} view=${view} />`}
      <div class="state" role="status">
        ${health && html`<${ClusterState} health=${health} isStale=${isStale} />`}
        <span class="live dot ${tone}" id="live">${label}</span>
      </div>
      <${Who} login=${login} />
    </header>
    <div class="notices" id="warnings" aria-live="polite"><${Notices} ...${shown} /></div>`;
}
