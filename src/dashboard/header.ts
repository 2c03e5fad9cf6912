/** What every view begins with: navigation, the state of the cluster, and its warnings. */

import { useLayoutEffect } from 'preact/hooks';
import { linkTo } from './address.js';
import { browser } from './browser.js';
import type { Recent } from './events/recent-events.js';
import { formatTime } from './format.js';
import { type Health, WarningNotice } from './health.js';
import { Brand, type Login, Who } from './login.js';
import { html } from './markup.js';
import { NO_ANSWER } from './node.js';
import type { Scope } from './shards/scope.js';
import { ShardNotices, ShardSelector } from './shards/shard-header.js';
import { summaryOf, toneOf, upOf, worstOf } from './verdict.js';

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
  readonly recent: Recent;
  /** The number of shards in the scope that have no leader. */
  readonly leaderless: number;
  readonly scope: Scope;
  /** True if the view can show all shards at once. */
  readonly offersAll: boolean;
}

function ClusterState({ health, isStale }: { health: Health; isStale: boolean }) {
  const { leader_id: leader } = health;
  // The node no longer answers, so show its last report in the past tense and without colour.
  if (isStale) return html`<a class="pill" id="up" href="#/">was ${upOf(health)}</a>`;
  return html`<a class="pill dot ${toneOf(health)}" id="up" href="#/">${upOf(health)}</a>
    <span class=${leader === null ? 'pill critical' : 'pill minor'} id="leader">
      ${leader === null ? 'no leader' : `node ${leader} leads`}
    </span>`;
}

function WorstShard({
  summary,
  tone,
  isStale,
}: {
  summary: string;
  tone: string;
  isStale: boolean;
}) {
  const href = linkTo('shards');
  if (isStale) return html`<a class="pill" id="up" href=${href}>shards unknown</a>`;
  return html`<a class="pill dot ${tone}" id="up" href=${href}>${summary}</a>`;
}

function Notices({ health, silentSinceMs, problem, scope }: Shown) {
  if (silentSinceMs !== null) {
    const isKnown = health !== null && scope.shard === '';
    const node = isKnown ? `Node ${health.node}` : 'The node that serves this page';
    const age = `What is shown is from ${formatTime(silentSinceMs)}.`;
    return html`<p class="notice critical" id="stale">
      <b>${node} does not answer.</b> ${problem !== NO_ANSWER && problem} ${age}
      ${health?.members.length !== 1 && ' Try the dashboard of another member.'}
    </p>`;
  }
  if (scope.shard !== '') return html`<${ShardNotices} scope=${scope} />`;
  return health?.warnings.map(
    (warning) => html`<${WarningNotice} warning=${warning} health=${health} />`,
  );
}

/** The tone and the label of the state of the live events. */
function connectionOf(shown: Shown): readonly [string, string] {
  const { silentSinceMs, recent, scope, leaderless } = shown;
  if (silentSinceMs !== null) return ['critical', 'no answer'];
  const shardCount = scope.isAll ? scope.states.length : 1;
  if (leaderless >= shardCount) return ['warning', 'outdated'];
  if (recent.closed.length >= shardCount) return ['warning', 'connecting'];
  const isPartial = recent.closed.length > 0 || leaderless > 0;
  return isPartial ? ['warning', 'partly live'] : ['good', 'live'];
}

export function Header(shown: Shown) {
  const { login, titles, view, health, silentSinceMs, scope, offersAll } = shown;
  const isStale = silentSinceMs !== null;
  const worst = worstOf(scope.states);
  const summary = worst ? summaryOf(worst, scope.states.length) : health && upOf(health);
  const shard = scope.isAll && offersAll ? '' : scope.shard;
  const parts = [isStale ? 'No answer' : summary, titles[view], shard, 'Holdfast'];
  const title = parts.filter(Boolean).join(' · ');
  useLayoutEffect(() => {
    browser.document.title = title;
    return () => {
      browser.document.title = 'Holdfast';
    };
  }, [title]);
  const [tone, label] = connectionOf(shown);
  const state = worst
    ? html`<${WorstShard} summary=${summary} tone=${worst.tone} isStale=${isStale} />`
    : health && html`<${ClusterState} health=${health} isStale=${isStale} />`;
  return html`<header>
      <${Brand} />
      <nav aria-label="Views">
        ${Object.entries(titles).map(
          ([name, text]) =>
            html`<a href=${linkTo(name)} aria-current=${name === view && 'page'}>${text}</a>`,
        )}
      </nav>
      ${worst && html`<${ShardSelector} scope=${scope} view=${view} offersAll=${offersAll} />`}
      <div class="state" role="status">
        ${state}
        <span class="live dot ${tone}" id="live">${label}</span>
      </div>
      <${Who} login=${login} />
    </header>
    <div class="notices" id="warnings" aria-live="polite"><${Notices} ...${shown} /></div>`;
}
