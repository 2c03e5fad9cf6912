/** Renders a benchmark's result as one HTML page that loads nothing else. */

import type { Output, Result } from '../rounds/rounds.js';
import { decadesOf, histogramSvg } from './histogram.js';
import { plots } from './plot.js';
import { format } from './spread.js';
import { type Table, tablesOf } from './tables.js';
import { summary } from './text-report.js';

const STYLE = `
body { font: 14px/1.5 system-ui, sans-serif; color: #222; max-width: 1120px; margin: 24px auto;
  padding: 0 16px; }
table:not(.u-legend) { border-collapse: collapse; font-variant-numeric: tabular-nums; }
.cells :is(th, td) { padding: 3px 12px; text-align: right; border-bottom: 1px solid #ddd; }
.cells :is(th, td):first-child { text-align: left; padding-left: 0; }
pre { background: #f5f5f5; padding: 12px; overflow-x: auto; }
.histograms { display: grid; grid-template-columns: repeat(auto-fill, minmax(420px, 1fr));
  gap: 16px; }
figure { margin: 0; }
svg rect { fill: #1f77b4; }
svg path { stroke: #666; }
svg .mark { stroke: #d62728; stroke-dasharray: 3 3; }
svg text { font-size: 11px; text-anchor: middle; fill: #444; }`;

function escaped(text: string): string {
  return text.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}

function element(tag: string, text: string): string {
  return `<${tag}>${escaped(text)}</${tag}>`;
}

export function tableHtml({ title, head, rows, notes }: Table): string {
  const row = (tag: string, cells: readonly string[]): string =>
    `<tr>${cells.map((cell) => element(tag, cell)).join('')}</tr>`;
  const body = [row('th', head), ...rows.map((cells) => row('td', cells))].join('\n');
  const list = notes.map((note) => element('li', note)).join('\n');
  const below = list && `<ul>${list}</ul>`;
  return `${element('h2', title)}\n<table class="cells">${body}</table>\n${below}`;
}

function histogramsHtml(result: Result): string {
  const recorded = [...result.latencies].filter(([, latency]) => latency.count > 0);
  if (recorded.length === 0) return '';
  const decades = decadesOf(recorded.map(([, latency]) => latency));
  const figures = recorded.map(([title, latency]) => {
    const percentiles = `p50 ${format(latency.at(50))} ms, p99 ${format(latency.at(99))} ms`;
    const caption = `${element('b', title)}: ${percentiles}, ${format(latency.count)} operations`;
    return `<figure><figcaption>${caption}</figcaption>${histogramSvg(latency, decades)}</figure>`;
  });
  return `<h2>Latency over all rounds</h2>\n<div class="histograms">${figures.join('\n')}</div>`;
}

export function htmlReport(result: Result): string {
  const { report } = result;
  const body = `<div id="load-curves"></div>
${tablesOf(report).map(tableHtml).join('\n')}
${histogramsHtml(result)}
<h2>The round with the median rate</h2>
${element('pre', summary(report).join('\n'))}
${report.ops === 0 ? '' : plots(result)}`;
  return htmlPage(report, body);
}

export function htmlPage(report: Output['report'], body: string): string {
  const title = `Holdfast benchmark: ${report.profile}`;
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
${element('title', title)}
<style>${STYLE}</style>
</head>
<body>
${element('h1', title)}
<p>${element('code', report.command)} at ${escaped(`${report.commit}, ${report.at}`)}</p>
${body}
</body>
</html>
`;
}
