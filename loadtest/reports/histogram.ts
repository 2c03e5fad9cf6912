/** Draws a latency distribution as an SVG histogram with a logarithmic axis. */
import type { Latency } from '../meters/latency.js';
import { format } from './spread.js';

const BINS_PER_DECADE = 16;
const WIDTH = 520;
const BARS_HEIGHT = 110;
/** Space for the labels above, below and beside the bars. */
const MARGIN = 24;

/** An axis from 10^first to 10^last ms. */
export interface Decades {
  readonly first: number;
  readonly last: number;
}

/** The shortest axis that covers all the distributions, so that they can be compared by eye. */
export function decadesOf(latencies: readonly Latency[]): Decades {
  const first = Math.floor(Math.log10(Math.min(...latencies.map((each) => each.at(0)))));
  const last = Math.ceil(Math.log10(Math.max(...latencies.map((each) => each.at(100)))));
  return { first, last: Math.max(last, first + 1) };
}

function edgeMs({ first }: Decades, bin: number): number {
  return 10 ** (first + bin / BINS_PER_DECADE);
}

/** How many latencies fall into each bin of the axis. */
export function binCounts(latency: Latency, decades: Decades): number[] {
  let below = 0;
  return Array.from({ length: (decades.last - decades.first) * BINS_PER_DECADE }, (_, bin) => {
    const count = latency.countUpTo(edgeMs(decades, bin + 1)) - below;
    below += count;
    return count;
  });
}

export function histogramSvg(latency: Latency, decades: Decades): string {
  const { first, last } = decades;
  const counts = binCounts(latency, decades);
  const most = Math.max(...counts);
  const base = MARGIN + BARS_HEIGHT;
  const barWidth = (WIDTH - 2 * MARGIN) / counts.length;
  const xOf = (ms: number): string =>
    (MARGIN + (Math.log10(ms) - first) * BINS_PER_DECADE * barWidth).toFixed(1);
  const parts = counts.flatMap((count, bin) => {
    if (count === 0) return [];
    // A bin with any latency stays visible, because the tail matters most.
    const height = Math.max(1, Math.round((BARS_HEIGHT * count) / most));
    const fromMs = edgeMs(decades, bin);
    const size = `width="${(barWidth - 0.5).toFixed(1)}" height="${height}"`;
    const title = `${format(fromMs)} to ${format(edgeMs(decades, bin + 1))} ms: ${format(count)}`;
    return [`<rect x="${xOf(fromMs)}" y="${base - height}" ${size}><title>${title}</title></rect>`];
  });
  parts.push(`<path d="M${MARGIN} ${base}H${WIDTH - MARGIN}"/>`);
  for (let decade = first; decade <= last; decade += 1) {
    const x = xOf(10 ** decade);
    const label = decade < 3 ? `${format(10 ** decade)} ms` : `${10 ** (decade - 3)} s`;
    parts.push(`<path d="M${x} ${base}v4"/><text x="${x}" y="${base + 17}">${label}</text>`);
  }
  for (const [percent, y] of [
    [50, MARGIN - 14],
    [99, MARGIN - 3],
  ] as const) {
    const x = xOf(latency.at(percent));
    parts.push(`<path class="mark" d="M${x} ${MARGIN}V${base}"/>`);
    parts.push(`<text x="${x}" y="${y}">p${percent}</text>`);
  }
  return `<svg viewBox="0 0 ${WIDTH} ${base + MARGIN}" role="img">${parts.join('')}</svg>`;
}
