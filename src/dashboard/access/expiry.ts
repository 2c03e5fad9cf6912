/** The time that a token or certificate has left, by the browser's clock. */
import { formatDuration } from '../../views/format.js';
import { html } from '../markup.js';

const SOON_MS = 30 * 86_400_000;

export function Expiry({ unixMs }: { unixMs: number }) {
  const leftMs = unixMs - Date.now();
  const title = new Date(unixMs).toString();
  const time = formatDuration(Math.abs(leftMs));
  if (leftMs <= 0)
    return html`<span class="badge critical" title=${title}>expired ${time} ago</span>`;
  const tone = leftMs < SOON_MS ? 'warning' : 'good';
  return html`<span class="badge ${tone}" title=${title}>${time} left</span>`;
}
