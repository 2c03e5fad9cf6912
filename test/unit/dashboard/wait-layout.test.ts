/** The layout of the wait graph: its direction, and that no arrow or box hides another. */
import t from 'tap';
import type { Group } from '../../../src/dashboard/waits/graph.js';
import { type Box, type Layout, layOut, type Point } from '../../../src/dashboard/waits/layout.js';
import { fc } from '../../repo/fast-check.js';

const [DESKTOP, PHONE] = [1_350, 322];
const ROUNDING = 0.001;

type Pair = readonly [from: number, to: number];

function groupOf(pairs: readonly Pair[]): Group {
  const node = { kind: 'more', count: 1, noun: 'waiter' } as const;
  const nodes = Array.from({ length: Math.max(...pairs.flat()) + 1 }, () => node);
  const edges = pairs.map(([from, to]) => ({ from, to, isWait: true, isOnCycle: false }));
  return { nodes, edges, cycleLocks: 0, chainLocks: 1 };
}

function chainOf(edges: number): Group {
  return groupOf(Array.from({ length: edges }, (_, at) => [at, at + 1]));
}

/** Five waiters, their lock and its holder. */
const QUEUE = groupOf([0, 1, 2, 3, 4, 5].map((at) => [at, Math.max(5, at + 1)]));

/** How far two rectangles are apart; negative if they overlap. */
function distance(a: Box, b: Box): number {
  const [right, below] = [b.x - a.x - a.width, b.y - a.y - a.height];
  return Math.max(right, below, a.x - b.x - b.width, a.y - b.y - b.height);
}

/** The curve between two points stays within this rectangle. */
function spanOf([x, y]: Point, [toX, toY]: Point = [x, y]): Box {
  const [width, height] = [Math.abs(toX - x), Math.abs(toY - y)];
  return { x: Math.min(x, toX), y: Math.min(y, toY), width, height };
}

function isCrowded(boxes: readonly Box[], gap: number): boolean {
  return boxes.some((a, at) => boxes.slice(0, at).some((b) => distance(a, b) < gap));
}

function faultsOf({ edges }: Group, { boxes, routes, x, y, width, height }: Layout): string[] {
  const spans = routes.flatMap((route) => route.map((point, at) => spanOf(point, route[at + 1])));
  const touches = (point: Point, node: number): boolean =>
    Math.abs(distance(spanOf(point), boxes[node]!)) < ROUNDING;
  const isOutside = (box: Box): boolean =>
    Math.min(box.x - x, box.y - y, x + width - box.x - box.width, y + height - box.y - box.height) <
    -ROUNDING;
  const faults = {
    'boxes overlap': isCrowded(boxes, 1),
    'an arrow crosses a box': spans.some((a) => boxes.some((b) => distance(a, b) < -ROUNDING)),
    'an arrow misses its box': edges.some(
      ({ from, to }, at) => !touches(routes[at]![0]!, from) || !touches(routes[at]!.at(-1)!, to),
    ),
    'something is outside': [...boxes, ...spans].some(isOutside),
  };
  return Object.entries(faults).flatMap(([fault, isFound]) => (isFound ? fault : []));
}

t.test('a chain runs across a wide page, and down a page that is too narrow for it', async (t) => {
  const wide = layOut(chainOf(5), DESKTOP);
  t.equal(new Set(wide.boxes.map(({ y }) => y)).size, 1);
  t.ok(wide.width <= DESKTOP);
  for (const narrow of [layOut(chainOf(6), PHONE), layOut(chainOf(20), DESKTOP)]) {
    t.equal(new Set(narrow.boxes.map(({ x }) => x)).size, 1);
  }
});

t.test('a group that fits in no direction takes the narrower one', async (t) => {
  t.ok(layOut(QUEUE, PHONE).isHorizontal);
});

t.test('two boxes that point at each other have separate arrows', async (t) => {
  const cycle = groupOf([
    [0, 1],
    [1, 0],
  ]);
  const ends = layOut(cycle, DESKTOP).routes.flatMap((route) => route.map((at) => spanOf(at)));
  t.notOk(isCrowded(ends, 7));
});

t.test('in any graph, an arrow joins its two boxes and crosses no other', async (t) => {
  const pair = fc.tuple(fc.nat(15), fc.nat(15)).filter(([from, to]) => from !== to);
  const pairs = fc.array(pair, { minLength: 1, maxLength: 30, size: 'max' });
  const isSound = (given: Pair[], width: number): void => {
    const group = groupOf(given);
    const faults = faultsOf(group, layOut(group, width));
    if (faults.length > 0) throw new Error(faults.join(', '));
  };
  t.doesNotThrow(() =>
    fc.assert(fc.property(pairs, fc.constantFrom(PHONE, 700, DESKTOP), isSound), { numRuns: 30 }),
  );
});
