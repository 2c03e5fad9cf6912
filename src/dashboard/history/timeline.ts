/** Draws a history as bars on a time axis. The list below it has the same facts as text. */

import { counted, formatDuration } from '../../views/format.js';
import { gapLine, localTime, SPAN_VERBS } from '../../views/history/span-text.js';
import type { SpanJson } from '../../views/json-types.js';
import { printable } from '../../views/shell-quote.js';
import { formatTime } from '../format.js';
import { html } from '../markup.js';
import { type Axis, axisOf, type Bar, barsOf, type Extent, extentOf } from './bars.js';
import type { History } from './history-pages.js';
import { summaryOf } from './span-list.js';

const KINDS: readonly SpanJson['kind'][] = ['hold', 'wait', 'delay'];
const LANE_HEIGHT = 16;
/** Lanes become thinner so that a track is not higher than this. */
const TRACK_HEIGHT_MAX = 96;
/** The labels of a shorter axis have milliseconds. */
const PRECISE_MS_MAX = 5_000;

function placed({ x, width }: Extent): Record<string, string> {
  return { x: `${x.toFixed(2)}%`, width: `${width.toFixed(2)}%` };
}

function Track({ bars, label }: { bars: readonly Bar[]; label: string }) {
  const lanes = bars.reduce((most, { lane }) => Math.max(most, lane + 1), 1);
  const step = Math.min(LANE_HEIGHT, TRACK_HEIGHT_MAX / lanes);
  return html`<span class="quiet">${label}</span>
    <svg height=${lanes * step}>
      ${bars.map(({ span, lane, ...extent }, at) => {
        const classes = [span.kind, at % 2 === 1 && 'odd', span.is_estimated && 'estimated'];
        return html`<rect class=${classes.filter(Boolean).join(' ')} ...${placed(extent)}
          y=${(lane + 0.1) * step} height=${0.8 * step}><title>${summaryOf(span)}</title></rect>`;
      })}
    </svg>`;
}

function Gaps({ history, axis }: { history: History; axis: Axis }) {
  return html`<span class="quiet">unknown</span>
    <svg height=${LANE_HEIGHT}>
      <pattern id="hatch" width="6" height="6" patternUnits="userSpaceOnUse"
        patternTransform="rotate(45)"><rect width="2" height="6" /></pattern>
      ${history.gaps.map(
        (gap) => html`<rect class="gap" fill="url(#hatch)" y="1" height=${LANE_HEIGHT - 2}
          ...${placed(extentOf(axis, gap.since_ms, gap.until_ms))}>
          <title>${printable(gapLine(gap))}</title>
        </rect>`,
      )}
    </svg>`;
}

export function Timeline({ history, nowMs }: { history: History; nowMs: number }) {
  const { spans, gaps } = history;
  const axis = axisOf(history, nowMs);
  const { fromMs, toMs } = axis;
  const tick = (ms: number): string =>
    formatTime(ms) + (toMs - fromMs < PRECISE_MS_MAX ? localTime(ms).slice(-4) : '');
  const label = `Timeline of ${counted(spans.length, 'span')} and ${counted(gaps.length, 'gap')}`;
  return html`<div id="timeline" role="img" aria-label=${label}>
    ${KINDS.map((kind) => {
      const bars = barsOf(history, kind, axis);
      return (
        bars.length > 0 && html`<${Track} key=${kind} bars=${bars} label=${SPAN_VERBS[kind]} />`
      );
    })}
    ${gaps.length > 0 && html`<${Gaps} history=${history} axis=${axis} />`}
    <div class="axis quiet">
      <span>${tick(fromMs)}</span><span>← ${formatDuration(toMs - fromMs)} →</span>
      <span>${tick(toMs)}</span>
    </div>
  </div>`;
}
