/**
 * Places a group of the wait graph with dagre. Its layers run from left to right if they fit the
 * page, and else in the direction that is narrower.
 */
import { Graph, layout, type Point as Place } from '@dagrejs/dagre';
import type { Group } from './graph.js';

/** All lengths are in pixels. */
export interface Box {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

export type Point = readonly [x: number, y: number];

/** A placed group. Its own box encloses the whole drawing. */
export interface Layout extends Box {
  readonly isHorizontal: boolean;
  /** In the order of the group's nodes. */
  readonly boxes: readonly Box[];
  /** For each edge, its start, where it enters and leaves each layer between, and its end. */
  readonly routes: readonly (readonly Point[])[];
}

const [BOX_WIDTH, BOX_HEIGHT] = [160, 44];
const GAPS = { ranksep: 44, nodesep: 10, edgesep: 20 };
/** With the defaults, 50 locks on many cycles take more than twice as long. */
const METHODS = { acyclicer: 'greedy', ranker: 'tight-tree' } as const;

/**
 * dagre gives a point in each gap and each layer that an edge passes. Straight lines through them
 * would cut the corners of other boxes, so the route changes its lane only in the gaps.
 */
function routeOf(from: Place, to: Place, points: readonly Place[], isHorizontal: boolean): Point[] {
  const [across, along] = isHorizontal ? (['x', 'y'] as const) : (['y', 'x'] as const);
  const size = { x: BOX_WIDTH, y: BOX_HEIGHT };
  const half = (Math.sign(to[across] - from[across]) * size[across]) / 2;
  const side = (layer: Place, by: number, lane = layer[along]): Point =>
    isHorizontal ? [layer.x + by, lane] : [lane, layer.y + by];
  // Edges meet a box in the order in which they pass the gap beside it.
  const port = (box: Place, gap = box): number => {
    const offset = gap[along] - box[along];
    return box[along] + ((size[along] / 2) * offset) / (Math.abs(offset) + size[along]);
  };
  const passed = points.slice(1, -1).filter((_, at) => at % 2 === 1);
  return [
    side(from, half, port(from, points[1])),
    ...passed.flatMap((layer) => [side(layer, -half), side(layer, half)]),
    side(to, -half, port(to, points.at(-2))),
  ];
}

function place({ nodes, edges }: Group, isHorizontal: boolean): Layout {
  const rankdir = isHorizontal ? 'LR' : 'TB';
  const graph = new Graph().setGraph({ rankdir, ...GAPS, ...METHODS });
  for (const at of nodes.keys()) graph.setNode(`${at}`, { width: BOX_WIDTH, height: BOX_HEIGHT });
  for (const { from, to } of edges) graph.setEdge(`${from}`, `${to}`, { labelpos: 'c' });
  layout(graph);
  const boxes = nodes.map((_, at): Box => {
    const { x, y, width, height } = graph.node(`${at}`);
    return { x: x - width / 2, y: y - height / 2, width, height };
  });
  const routes = edges.map(({ from, to }) => {
    const { points } = graph.edge(`${from}`, `${to}`);
    return routeOf(graph.node(`${from}`), graph.node(`${to}`), points, isHorizontal);
  });
  // The size that dagre gives leaves out the edges that pass outside all boxes.
  const points: Point[] = [[0, 0], [graph.graph().width, graph.graph().height], ...routes.flat()];
  const [xs, ys] = [points.map(([x]) => x), points.map(([, y]) => y)];
  const [x, y] = [Math.min(...xs), Math.min(...ys)];
  const [width, height] = [Math.max(...xs) - x, Math.max(...ys) - y];
  return { isHorizontal, x, y, width, height, boxes, routes };
}

/** @param pageWidth the width that the drawing should not exceed */
export function layOut(group: Group, pageWidth: number): Layout {
  const horizontal = place(group, true);
  const turnedWidth = horizontal.height * (BOX_WIDTH / BOX_HEIGHT);
  return horizontal.width <= Math.max(pageWidth, turnedWidth) ? horizontal : place(group, false);
}
