/** Draws the plots of the Benchmarks page as SVG images, which need no script to be shown. */
import { MANY_CALLERS } from '../languages/plan.js';
import { curveMeasure } from '../reports/measures.js';
import { format } from '../reports/spread.js';
import { groupsOf } from './comparison.js';
import { CURVE_RATES } from './plan.js';
import { measureOf, type Results } from './results.js';

const WIDTH = 720;
const OWN_COLOUR = '#1f6fb4';
const OTHER_COLOUR = '#9aa3ad';
const TAIL_COLOUR = '#c8551b';
const GRID_COLOUR = '#e1e4e8';

type Attributes = Readonly<Record<string, string | number>>;

function element(name: string, attributes: Attributes, content = ''): string {
  const pairs = Object.entries(attributes).map(([key, value]) => {
    return `${key}="${typeof value === 'number' ? Number(value.toFixed(1)) : value}"`;
  });
  return `<${name} ${pairs.join(' ')}>${content}</${name}>`;
}

function label(x: number, y: number, anchor: string, content: string, fill = '#24292f'): string {
  return element('text', { x, y, 'text-anchor': anchor, fill }, content);
}

/** The white background keeps the image legible on a dark page. */
function image(title: string, height: number, parts: readonly string[]): string {
  const content = [
    `<title>${title}</title>`,
    element('rect', { width: WIDTH, height, fill: '#fff' }),
    element('g', { 'font-weight': 'bold', 'font-size': 15 }, label(16, 26, 'start', title)),
    ...parts,
  ];
  const frame = { xmlns: 'http://www.w3.org/2000/svg', viewBox: `0 0 ${WIDTH} ${height}` };
  const look = { width: WIDTH, height, 'font-family': 'sans-serif', 'font-size': 13 };
  return `${element('svg', { ...frame, ...look }, `\n${content.join('\n')}\n`)}\n`;
}

/** Maps `least` to `from` and `most` to `to`, logarithmically. */
function logScale(least: number, most: number, from: number, to: number) {
  return (value: number): number =>
    from + ((to - from) * Math.log(value / least)) / Math.log(most / least);
}

export function latencyPlot({ runs }: Results): string {
  const [left, right, top, bottom] = [76, WIDTH - 76, 50, 270];
  const lines = Object.entries({ p50: OWN_COLOUR, p99: TAIL_COLOUR }).map(([name, colour]) => {
    const at = (rate: number): string => curveMeasure(`acquire_${name}_ms`, { nodes: 5, rate });
    const values = CURVE_RATES.map((rate) => measureOf(runs.curve, at(rate)).median);
    return { name: name === 'p50' ? 'median' : name, colour, values };
  });
  const decades = lines.flatMap(({ values }) => values.map(Math.log10));
  const [low, high] = [Math.floor(Math.min(...decades)), Math.floor(Math.max(...decades)) + 1];
  const x = logScale(Math.min(...CURVE_RATES), Math.max(...CURVE_RATES), left + 20, right);
  const y = logScale(10 ** low, 10 ** high, bottom, top);
  const parts = [label(WIDTH / 2, bottom + 44, 'middle', 'operations offered a second')];
  for (let decade = low; decade <= high; decade += 1) {
    const at = y(10 ** decade);
    parts.push(element('line', { x1: left, x2: right, y1: at, y2: at, stroke: GRID_COLOUR }));
    parts.push(label(left - 8, at + 4, 'end', `${format(10 ** decade)} ms`));
  }
  parts.push(...CURVE_RATES.map((rate) => label(x(rate), bottom + 20, 'middle', format(rate))));
  for (const { name, colour, values } of lines) {
    const dots = values.map((ms, at) => ({ cx: x(CURVE_RATES[at] as number), cy: y(ms) }));
    const points = dots.map(({ cx, cy }) => `${cx.toFixed(1)},${cy.toFixed(1)}`).join(' ');
    parts.push(element('polyline', { points, fill: 'none', stroke: colour, 'stroke-width': 2 }));
    parts.push(...dots.map((dot) => element('circle', { ...dot, r: 3.5, fill: colour })));
    parts.push(label(right + 10, (dots.at(-1)?.cy ?? 0) + 4, 'start', name, colour));
  }
  return image('Latency of an acquire, during a few seconds at each rate', bottom + 60, parts);
}

export function clientsPlot(results: Results): string {
  const [left, right, rowHeight] = [310, WIDTH - 70, 24];
  const groups = groupsOf(results, MANY_CALLERS);
  const rates = groups.flatMap(({ own, others }) => [own, ...others].map(({ rate }) => rate));
  const most = Math.max(...rates.map(({ median }) => median));
  const parts: string[] = [];
  let y = 48;
  for (const { client, own, others } of groups) {
    parts.push(element('g', { 'font-weight': 'bold' }, label(16, y + 14, 'start', client)));
    for (const { service, rate } of [own, ...others]) {
      const width = ((right - left) * rate.median) / most;
      const fill = service === own.service ? OWN_COLOUR : OTHER_COLOUR;
      parts.push(
        label(left - 8, y + 14, 'end', service),
        element('rect', { x: left, y, width, height: rowHeight - 5, fill }),
        label(left + width + 6, y + 14, 'start', format(rate.median)),
      );
      y += rowHeight;
    }
    y += rowHeight / 2;
  }
  return image(`Operations a second with ${MANY_CALLERS} callers`, y, parts);
}
