/**
 * Places a group of the wait graph in layers, as in a Sugiyama layout. The layers run from left to
 * right if they fit the width, and else from top to bottom. An edge has its own lane in each layer
 * that it passes and its own port at each end, so it touches no other box.
 */
import type { Edge, Group } from './graph.js';

/** All lengths are in pixels. */
export interface Box {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

export type Point = readonly [x: number, y: number];

export interface Layout {
  readonly isHorizontal: boolean;
  readonly width: number;
  readonly height: number;
  /** In the order of the group's nodes. */
  readonly boxes: readonly Box[];
  /** For each edge, its start, where it enters and leaves each layer between, and its end. */
  readonly routes: readonly (readonly Point[])[];
}

const BOX_HEIGHT = 44;
const BOX_WIDTH_MAX = 184;
/** A group changes its direction, or takes more layers, before its boxes get narrower. */
const BOX_WIDTH_WANTED = 148;
/** A group that needs narrower boxes is wider than the page, and scrolls. */
const BOX_WIDTH_MIN = 110;
const LAYER_GAP_MIN = 44;
const LAYER_GAP_MAX = 120;
const SLOT_GAP = 10;
const PORT_GAP = 10;
/** A large group gets fuller layers, so that its edges do not pass through hundreds of them. */
const LAYERS_WANTED_MAX = 12;
const SWEEPS = 4;

/** A box, or the lane of an edge. Its size and centre are measured along its layer. */
interface LayerItem {
  readonly layer: number;
  readonly isBox: boolean;
  readonly before: Step[];
  readonly after: Step[];
  size: number;
  centre: number;
}

/** The part of an edge between two neighbouring layers. */
interface Step {
  readonly from: LayerItem;
  readonly to: LayerItem;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function clamp(value: number, least: number, most: number): number {
  return Math.max(least, Math.min(most, value));
}

/** The layer of each node, with at most `boxesMax` nodes in one. */
function layersOf({ nodes, edges }: Group, boxesMax: number): number[] {
  const pairs = edges.map(({ from, to }) => [Math.min(from, to), Math.max(from, to)] as const);
  /** Counted from the last layer, so that a waiter is next to its lock. */
  const depths = nodes.map(() => -1);
  const isFull = (depth: number): boolean =>
    depths.filter((each) => each === depth).length >= boxesMax;
  const depthsBeside = (node: number, end: 0 | 1): number[] =>
    pairs.flatMap((pair) => (pair[end] === node ? (depths[pair[1 - end] ?? 0] ?? 0) : []));
  for (let node = nodes.length - 1; node >= 0; node -= 1) {
    let depth = Math.max(-1, ...depthsBeside(node, 0)) + 1;
    while (isFull(depth)) depth += 1;
    depths[node] = depth;
  }
  // A node moves towards those that point at it, unless that makes its edges longer in total.
  for (const node of nodes.keys()) {
    const earlier = depthsBeside(node, 1);
    if (earlier.length < Math.max(1, depthsBeside(node, 0).length)) continue;
    let depth = Math.min(...earlier) - 1;
    while (depth !== depths[node] && isFull(depth)) depth -= 1;
    depths[node] = depth;
  }
  const used = [...new Set(depths)].sort((left, right) => right - left);
  return depths.map((depth) => used.indexOf(depth));
}

function addItem(layers: LayerItem[][], layer: number, isBox: boolean): LayerItem {
  const item = { layer, isBox, before: [], after: [], size: 0, centre: 0 };
  layers[layer] ??= [];
  layers[layer].push(item);
  return item;
}

/** Adds the lanes of an edge. Its steps are in the order of the layers, whichever way it leads. */
function addSteps(layers: LayerItem[][], boxes: readonly LayerItem[], edge: Edge): Step[] {
  const last = boxes[Math.max(edge.from, edge.to)] as LayerItem;
  const steps: Step[] = [];
  for (let from = boxes[Math.min(edge.from, edge.to)] as LayerItem; from !== last; ) {
    const to = from.layer + 1 === last.layer ? last : addItem(layers, from.layer + 1, false);
    const step = { from, to };
    from.after.push(step);
    to.before.push(step);
    steps.push(step);
    from = to;
  }
  return steps;
}

function lengthOf(layer: readonly LayerItem[]): number {
  return sum(layer.map(({ size }) => size + SLOT_GAP)) - SLOT_GAP;
}

/** Gives each box `size`, or more if its ports need that. */
function sizeBoxes(layer: readonly LayerItem[], size: number): void {
  for (const item of layer.filter(({ isBox }) => isBox)) {
    item.size = Math.max(size, PORT_GAP * (Math.max(item.before.length, item.after.length) + 1));
  }
}

/** The width at which the boxes of a horizontal row fill the page. */
function sharedWidth(layer: readonly LayerItem[], pageWidth: number): number {
  const free = pageWidth - SLOT_GAP * (layer.length - 1);
  const width = Math.floor(free / layer.filter(({ isBox }) => isBox).length);
  return clamp(width, BOX_WIDTH_MIN, BOX_WIDTH_MAX);
}

/**
 * Sorts a layer by the wanted centres, and moves each item as near to its own as there is room.
 */
function arrange(layer: LayerItem[], length: number, wantedOf: (item: LayerItem) => number): void {
  for (const item of layer) item.centre = wantedOf(item);
  layer.sort((left, right) => left.centre - right.centre);
  const room = length - lengthOf(layer);
  let end = 0;
  const packed = layer.map(({ size }) => {
    end += size + SLOT_GAP;
    return end - SLOT_GAP - size / 2;
  });
  // Slots do not overlap as long as their shifts from the packed positions do not decrease.
  const shifts = layer.map(({ centre }, at) => clamp(centre - (packed[at] ?? 0), 0, room));
  for (const [at, item] of layer.entries()) {
    const shift = (Math.max(...shifts.slice(0, at + 1)) + Math.min(...shifts.slice(at))) / 2;
    item.centre = (packed[at] ?? 0) + shift;
  }
}

/** Moves each item towards its neighbours, which removes most crossings. */
function untangle(layers: readonly LayerItem[][], length: number): void {
  const towards = (item: LayerItem, others: readonly LayerItem[]): number =>
    others.length === 0 ? item.centre : sum(others.map(({ centre }) => centre)) / others.length;
  const byLater = (item: LayerItem): number =>
    towards(
      item,
      item.after.map(({ to }) => to),
    );
  const byEarlier = (item: LayerItem): number =>
    towards(
      item,
      item.before.map(({ from }) => from),
    );
  for (const layer of layers) arrange(layer, length, () => length / 2);
  for (let sweep = 0; sweep < SWEEPS; sweep += 1) {
    for (const layer of layers.toReversed()) arrange(layer, length, byLater);
    for (const layer of layers) arrange(layer, length, byEarlier);
  }
  for (const { before, after } of layers.flat()) {
    before.sort((left, right) => left.from.centre - right.from.centre);
    after.sort((left, right) => left.to.centre - right.to.centre);
  }
}

/** Where `step` meets an item, among the `steps` on that side of it. */
function portOf({ centre, size }: LayerItem, steps: readonly Step[], step: Step): number {
  const gap = Math.min(2 * PORT_GAP, size / (steps.length + 1));
  return centre + gap * (steps.indexOf(step) - (steps.length - 1) / 2);
}

/** Edges that run far along the layers need a wider gap to stay apart. */
function gapAfter(layer: readonly LayerItem[], gapMax: number): number {
  const runs = layer.flatMap(({ after }) => after.map(({ from, to }) => to.centre - from.centre));
  return Math.floor(clamp(Math.max(0, ...runs.map(Math.abs)) / 3, LAYER_GAP_MIN, gapMax));
}

/** @param pageWidth the width that the drawing should not exceed */
export function layOut(group: Group, pageWidth: number): Layout {
  const unbounded = layersOf(group, Number.POSITIVE_INFINITY);
  const columns = Math.max(...unbounded) + 1;
  const columnWidth = Math.floor((pageWidth + LAYER_GAP_MIN) / columns) - LAYER_GAP_MIN;
  const isHorizontal = columnWidth >= BOX_WIDTH_WANTED;
  const fitting = Math.floor((pageWidth + SLOT_GAP) / (BOX_WIDTH_WANTED + SLOT_GAP));
  const boxesMax = Math.max(fitting, Math.ceil(group.nodes.length / LAYERS_WANTED_MAX));
  const layers: LayerItem[][] = [];
  const numbers = isHorizontal ? unbounded : layersOf(group, boxesMax);
  const items = numbers.map((layer) => addItem(layers, layer, true));
  const paths = group.edges.map((edge) => addSteps(layers, items, edge));
  for (const layer of layers) {
    sizeBoxes(layer, isHorizontal ? BOX_HEIGHT : sharedWidth(layer, pageWidth));
  }
  const length = Math.max(...layers.map(lengthOf));
  untangle(layers, length);

  const thickness = isHorizontal ? Math.min(BOX_WIDTH_MAX, columnWidth) : BOX_HEIGHT;
  const gapMax = isHorizontal ? (pageWidth - columns * thickness) / (columns - 1) : LAYER_GAP_MAX;
  const gaps = layers.slice(0, -1).map((layer) => gapAfter(layer, gapMax));
  const starts = layers.map((_, at) => at * thickness + sum(gaps.slice(0, at)));
  const startOf = ({ layer }: LayerItem): number => starts[layer] ?? 0;
  const point = (across: number, along: number): Point =>
    isHorizontal ? [across, along] : [along, across];
  const boxes = items.map((item): Box => {
    const [x, y] = point(startOf(item), item.centre - item.size / 2);
    const [width, height] = point(thickness, item.size);
    return { x, y, width, height };
  });
  const routes = group.edges.map((edge, at) => {
    const points = (paths[at] ?? []).flatMap((step) => [
      point(startOf(step.from) + thickness, portOf(step.from, step.from.after, step)),
      point(startOf(step.to), portOf(step.to, step.to.before, step)),
    ]);
    return edge.from < edge.to ? points : points.reverse();
  });
  const [width, height] = point(layers.length * thickness + sum(gaps), length);
  return { isHorizontal, width, height, boxes, routes };
}
