/** Draws one group of the wait graph as SVG. Pointing at a box fades the arrows of the others. */
import { useMemo, useState } from 'preact/hooks';
import { counted } from '../../views/format.js';
import { printable } from '../../views/shell-quote.js';
import { linkTo } from '../address.js';
import { formatCount } from '../format.js';
import { namesOf } from '../locks/owner.js';
import type { Holder, Lock, Waiter } from '../locks/requests.js';
import { DELAYS, usageText } from '../locks/usage-text.js';
import { html } from '../markup.js';
import type { ClientNames } from '../sessions/client-names.js';
import { fitted } from './fitted-text.js';
import { type Edge, type GraphNode, type Group, keptFor } from './graph.js';
import { type Box, layOut, type Point } from './layout.js';

/** Lengths in pixels. The margin leaves room for the outlines of the boxes. */
const [ARROW, MARGIN, TEXT_PADDING] = [7, 2, 8];
/** A drawing that is wider than the page shrinks to this scale at most, and then scrolls. */
const SCALE_MIN = 0.6;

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
  const [first, second] = namesOf(
    session && !owner ? { ...party, metadata: null } : party,
    clients,
  );
  const link = session ? { href: linkTo('locks', { session }) } : null;
  const claim = 'place' in party ? `wait ${party.place}` : `token ${party.fencing_token}`;
  const id = session ? `session ${session.slice(0, 8)}` : claim;
  if (first === undefined) return { name: id, note: 'unnamed', ...link };
  const [kind, name] = first;
  // A client is the usual party, so it has no label, and its note has room for the principal.
  if (kind === 'client') return { name, note: second?.join(' ') ?? id, ...link };
  const more = second?.[1] ?? (kind === 'owner' ? '' : id);
  const note = [kind, more].filter(Boolean).join(' · ');
  return { name, note, ...link };
}

function labelOf(node: GraphNode, clients: ClientNames): Label {
  if (node.kind === 'lock') return lockLabel(node.lock);
  if (node.kind === 'party') return partyLabel(node.party, clients);
  return { name: counted(node.count, `more ${node.noun}`), note: 'not drawn' };
}

interface ShownNode {
  readonly node: GraphNode;
  readonly box: Box;
  readonly label: Label;
  readonly isOnCycle: boolean;
  onPoint(isPointedAt: boolean): void;
}

function NodeBox({ node, box, label, isOnCycle, onPoint }: ShownNode) {
  const { x, y, width, height } = box;
  const room = width - 2 * TEXT_PADDING;
  const note = fitted(label.note, 'note', room);
  const [enter, leave] = [true, false].map((isPointedAt) => () => onPoint(isPointedAt));
  return html`<a href=${label.href} class="node ${node.kind} ${isOnCycle ? 'cycle' : ''}"
    onMouseEnter=${enter} onMouseLeave=${leave} onFocus=${enter} onBlur=${leave}>
    <title>${printable(label.name)}</title>
    <rect x=${x} y=${y} width=${width} height=${height} rx=${node.kind === 'lock' ? 3 : 12} />
    <svg x=${x + TEXT_PADDING} y=${y} width=${room} height=${height}>
      <text x="50%" y="50%" dy="-3">${fitted(label.name, 'name', room)}</text>
      <text x="50%" y="50%" dy="12" class="note">
        ${note !== printable(label.note) && html`<title>${printable(label.note)}</title>`}${note}
      </text>
    </svg>
  </a>`;
}

/** The path of an edge, and that of its arrowhead. It meets each layer at a right angle. */
function pathsOf(route: readonly Point[], isHorizontal: boolean): readonly [string, string] {
  const [[startX, startY], [tipX, tipY]] = [route[0] ?? [0, 0], route.at(-1) ?? [0, 0]];
  const dx = isHorizontal ? ARROW * Math.sign(tipX - startX) : 0;
  const dy = isHorizontal ? 0 : ARROW * Math.sign(tipY - startY);
  const points = route.with(-1, [tipX - dx, tipY - dy]);
  const curves = points.slice(1).map(([x, y], at) => {
    const [fromX, fromY] = points[at] ?? [x, y];
    const [midX, midY] = [(fromX + x) / 2, (fromY + y) / 2];
    const controls = isHorizontal ? [midX, fromY, midX, y] : [fromX, midY, x, midY];
    return `C${controls.join(' ')} ${x} ${y}`;
  });
  const head = `M${tipX} ${tipY}l${-dx - dy / 2} ${-dy - dx / 2}l${dy} ${dx}z`;
  return [`M${startX} ${startY}${curves.join('')}`, head];
}

interface ShownEdge {
  readonly edge: Edge;
  readonly paths: readonly [line: string, head: string];
  readonly labels: readonly Label[];
  readonly isFaded: boolean;
}

function Arrow({ edge, paths: [line, head], labels, isFaded }: ShownEdge) {
  const [from, to] = [edge.from, edge.to].map((at) => printable(labels[at]?.name ?? ''));
  const kinds = [edge.isWait && 'wait', edge.isOnCycle && 'cycle', isFaded && 'faded'];
  return html`<g class="edge ${kinds.filter(Boolean).join(' ')}">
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

export function Drawing(shown: { group: Group; clients: ClientNames; pageWidth: number }) {
  const { group, clients, pageWidth } = shown;
  const { nodes, edges } = group;
  const [pointedAt, setPointedAt] = useState<number | null>(null);
  // Each refresh brings a new group, but only a new shape needs the layout, which can be slow.
  const shape = `${nodes.length} ${edges.map(({ from, to }) => `${from}>${to}`)}`;
  const layout = useMemo(() => layOut(group, pageWidth - 2 * MARGIN), [shape, pageWidth]);
  const [width, height] = [layout.width + 2 * MARGIN, layout.height + 2 * MARGIN];
  const scale = Math.min(1, Math.max(SCALE_MIN, pageWidth / width));
  const labels = nodes.map((node) => labelOf(node, clients));
  const onCycle = new Set(edges.flatMap(({ from, isOnCycle }) => (isOnCycle ? from : [])));
  const isFaded = ({ from, to }: Edge): boolean =>
    pointedAt !== null && pointedAt < nodes.length && from !== pointedAt && to !== pointedAt;
  return html`<figure>
    <figcaption><${Caption} group=${group} /></figcaption>
    <div class="drawing">
      <svg width=${width * scale} height=${height * scale}
        viewBox="${layout.x - MARGIN} ${layout.y - MARGIN} ${width} ${height}"
        role="group" aria-label="Who waits for whom">
        ${edges.map(
          (edge, at) => html`<${Arrow} edge=${edge} labels=${labels} isFaded=${isFaded(edge)}
            paths=${pathsOf(layout.routes[at] ?? [], layout.isHorizontal)} />`,
        )}
        ${nodes.map(
          (node, at) => html`<${NodeBox} node=${node} box=${layout.boxes[at]} label=${labels[at]}
            isOnCycle=${onCycle.has(at)}
            onPoint=${(is: boolean) => setPointedAt(is ? at : null)} />`,
        )}
      </svg>
    </div>
  </figure>`;
}
