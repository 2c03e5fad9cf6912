/** Shortens the labels of the wait graph to the width of their boxes. SVG text does not wrap. */
import { printable } from '../../views/shell-quote.js';
import { browser } from '../browser.js';

/** As in styles/waits.css and styles/base.css. */
const FONTS = {
  name: '500 13px Inter, system-ui, sans-serif',
  note: '400 11.5px Inter, system-ui, sans-serif',
};

const ruler = new browser.OffscreenCanvas(1, 1).getContext('2d');

/** Keeps both ends, because names often differ only in the last characters. */
export function fitted(text: string, font: keyof typeof FONTS, widthPx: number): string {
  ruler.font = FONTS[font];
  const fits = (candidate: string): boolean => ruler.measureText(candidate).width <= widthPx;
  const whole = printable(text);
  if (fits(whole)) return whole;
  const characters = [...whole];
  const withEnds = (count: number): string =>
    [...characters.slice(0, count), '…', ...characters.slice(characters.length - count)].join('');
  let kept = 0;
  while (2 * (kept + 1) < characters.length && fits(withEnds(kept + 1))) kept += 1;
  return withEnds(kept);
}
