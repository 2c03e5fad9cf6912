/**
 * Draws one group of the wait graph as SVG. Its nodes form one column, which fits a phone. An edge
 * that skips nodes curves down on the left, and one that leads back curves up on the right.
 */
import { printable } from '../../views/shell-quote.js';
import { linkTo } from '../address.js';
import { formatCount } from '../format.js';
import { namesOf } from '../locks/owner.js';
import type { Holder, Lock, Waiter } from '../locks/requests.js';
import { counted, DELAYS, usageText } from '../locks/usage-text.js';
import { html } from '../markup.js';
import type { ClientNames } from '../sessions/client-names.js';
import { type Edge, type GraphNode, type Group, keptFor } from './graph.js';

/** Lengths in the units of the view box, which are about pixels. */
const [WIDTH, MARGIN, NODE_HEIGHT, ROW, ARROW] = [340, 48, 40, 62, 7];
const NODE_WIDTH = WIDTH - 2 * MARGIN;
const LABEL_CHARACTERS_MAX = 31;

interface Label {
  readonly name: string;
  readonly note: string;
  readonly href?: string;
}

function lockLabel(lock: Lock): Label {
  const { name, delay, waiters } = lock;
  const state = keptFor(lock) ? 'kept for a set' : usageText(lock) || (delay && DELAYS[delay]);
  const note = `${state || 'lock'} · ${formatCount(waiters)} waiting`;
  return { name, note, href: linkTo('locks', { lock: name }) };
}

function partyLabel(party: Holder | Waiter, clients: ClientNames): Label {
  const { owner, session_id: session } = party;
  // A session's leases each have their own metadata, so that names only a single lease or wait.
  const [name, second] = namesOf(session && !owner ? { ...party, metadata: null } : party, clients);
  const link = session ? { href: linkTo('locks', { session }) } : null;
  if (owner !== undefined) {
    return { name: owner, note: ['owner', second].filter(Boolean).join(' · '), ...link };
  }
  const claim = 'place' in party ? `wait ${party.place}` : `token ${party.fencing_token}`;
  const id = session ? `session ${session.slice(0, 8)}` : claim;
  return { name: name ?? id, note: name === undefined ? 'unnamed' : id, ...link };
}

function labelOf(node: GraphNode, clients: ClientNames): Label {
  if (node.kind === 'lock') return lockLabel(node.lock);
  if (node.kind === 'party') return partyLabel(node.party, clients);
  return { name: counted(node.count, `more ${node.noun}`), note: 'not drawn' };
}

/** Keeps both ends, because names often differ only in the last characters. */
function shortened(text: string): string {
  const characters = [...printable(text)];
  if (characters.length <= LABEL_CHARACTERS_MAX) return characters.join('');
  const half = (LABEL_CHARACTERS_MAX - 1) / 2;
  return [...characters.slice(0, half), '…', ...characters.slice(-half)].join('');
}

function Box(shown: { node: GraphNode; at: number; label: Label; isOnCycle: boolean }) {
  const { node, at, label } = shown;
  const y = at * ROW + 1;
  // The inner svg cuts off text that is wider than its characters suggest.
  return html`<a href=${label.href} class="node ${node.kind} ${shown.isOnCycle ? 'cycle' : ''}">
    <title>${printable(label.name)}</title>
    <rect x=${MARGIN} y=${y} width=${NODE_WIDTH} height=${NODE_HEIGHT}
      rx=${node.kind === 'lock' ? 4 : NODE_HEIGHT / 2} />
    <svg x=${MARGIN + 10} y=${y} width=${NODE_WIDTH - 20} height=${NODE_HEIGHT}>
      <text x="50%" y="17">${shortened(label.name)}</text>
      <text x="50%" y="32" class="note">${shortened(label.note)}</text>
    </svg>
  </a>`;
}

/** The path of an edge, and that of its arrowhead. */
function pathsOf({ from, to }: Edge): readonly [string, string] {
  if (to === from + 1) {
    const [x, y] = [WIDTH / 2, to * ROW];
    const line = `M${x} ${y - ROW + NODE_HEIGHT + 1}V${y - ARROW}`;
    return [line, `M${x} ${y}l-4 ${-ARROW}h8z`];
  }
  const side = to > from ? -1 : 1;
  const x = WIDTH / 2 + (side * NODE_WIDTH) / 2;
  const [start, end] = [from, to].map((at) => at * ROW + 1 + NODE_HEIGHT / 2);
  const outer = x + side * Math.min(MARGIN + 8, 24 + 5 * Math.abs(to - from));
  const line = `M${x} ${start}C${outer} ${start} ${outer} ${end} ${x + side * ARROW} ${end}`;
  return [line, `M${x} ${end}l${side * ARROW} -4v8z`];
}

function Arrow({ edge, labels }: { edge: Edge; labels: readonly Label[] }) {
  const [line, head] = pathsOf(edge);
  const [from, to] = [edge.from, edge.to].map((at) => printable(labels[at]?.name ?? ''));
  return html`<g class="edge ${edge.isWait ? 'wait' : ''} ${edge.isOnCycle ? 'cycle' : ''}">
    <title>${from} ${edge.isWait ? 'waits for' : 'is taken by'} ${to}</title>
    <path class="line" d=${line} /><path class="head" d=${head} />
  </g>`;
}

function Caption({ group: { cycleLocks, chainLocks } }: { group: Group }) {
  if (cycleLocks > 0)
    return html`<span class="badge critical">Cycle through ${cycleLocks} locks</span>`;
  if (chainLocks > 1) return html`<span class="badge warning">Chain of ${chainLocks} locks</span>`;
  return html`<span class="badge">Queue</span>`;
}

export function Drawing({ group, clients }: { group: Group; clients: ClientNames }) {
  const { nodes, edges } = group;
  const labels = nodes.map((node) => labelOf(node, clients));
  const onCycle = new Set(edges.flatMap(({ from, isOnCycle }) => (isOnCycle ? from : [])));
  const height = (nodes.length - 1) * ROW + NODE_HEIGHT + 2;
  return html`<figure>
    <figcaption><${Caption} group=${group} /></figcaption>
    <svg viewBox="0 0 ${WIDTH} ${height}" role="group" aria-label="Who waits for whom">
      ${edges.map((edge) => html`<${Arrow} edge=${edge} labels=${labels} />`)}
      ${nodes.map(
        (node, at) => html`<${Box} node=${node} at=${at} label=${labels[at]}
          isOnCycle=${onCycle.has(at)} />`,
      )}
    </svg>
  </figure>`;
}
