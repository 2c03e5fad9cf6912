/** A uPlot time series that follows its container's width and the page's colours. */
import uPlot from 'uplot';
import { browser, type Element, type Observer } from '../browser.js';
import { formatTime } from '../format.js';

export interface PlotOptions {
  /** The CSS variable that colours each line. */
  readonly colours: readonly string[];
  format(value: number): string;
  /** Called with the index of the point under the pointer, or null. */
  onHover(at: number | null): void;
}

const HEIGHT = 150;
/** The span of a chart without points. Otherwise its points fill it, however few they are. */
const EMPTY_SPAN_S = 60;
/** The distances between the labels of the time axis, which show whole seconds. */
const STEPS_S = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600];
const FONT = '11px Inter, system-ui, sans-serif';
/** Appended to a colour of six hexadecimal digits. */
const FILL_OPACITY = '1a';

export class Plot {
  private readonly plot: uPlot;
  private readonly observer: Observer;

  constructor(container: Element, { colours, format, onHover }: PlotOptions) {
    const colourOf = (name: string): string =>
      browser.getComputedStyle(container).getPropertyValue(name).trim();
    const axis = {
      font: FONT,
      stroke: () => colourOf('--quiet'),
      grid: { stroke: () => colourOf('--line'), width: 1 },
      ticks: { show: false },
    };
    const series = colours.map((colour, at) => ({
      stroke: () => colourOf(colour),
      ...(at === 0 && { fill: () => colourOf(colour) + FILL_OPACITY }),
      width: 1.5,
      // A point between two gaps has no line, and would be invisible.
      points: { show: false, size: 4, filter: lonePoints, fill: () => colourOf(colour) },
    }));
    const times = (_: uPlot, ticks: number[]) =>
      ticks.map((tick) => formatTime(tick * 1_000, tick * 1_000));
    const values = (_: uPlot, ticks: number[]) => ticks.map(format);
    const options: uPlot.Options = {
      width: container.clientWidth,
      height: HEIGHT,
      padding: [8, 26, 0, 0],
      legend: { show: false },
      cursor: { y: false, drag: { x: false, y: false } },
      hooks: { setCursor: [({ cursor }) => onHover(cursor.idx ?? null)] },
      series: [{}, ...series],
      axes: [
        { ...axis, size: 24, space: 90, incrs: STEPS_S, values: times, grid: { show: false } },
        { ...axis, size: 52, space: 32, gap: 4, values },
      ],
      scales: {
        x: { range: spanOf },
        y: { range: (_, _least, most) => [0, Math.max(1, most * 1.15)] },
      },
    };
    const empty = [[], ...colours.map(() => [])] as uPlot.AlignedData;
    this.plot = new uPlot(options, empty, container as unknown as HTMLElement);
    this.observer = new browser.ResizeObserver(() => {
      this.plot.setSize({ width: container.clientWidth, height: HEIGHT });
    });
    this.observer.observe(container);
  }

  /** The first column is the time in seconds. */
  show(columns: readonly (readonly (number | null)[])[]): void {
    this.plot.setData(columns as unknown as uPlot.AlignedData);
  }

  close(): void {
    this.observer.disconnect();
    this.plot.destroy();
  }
}

function spanOf({ data }: uPlot): [number, number] {
  const times = Array.from(data[0] ?? []);
  const end = times.at(-1) ?? Date.now() / 1_000;
  return [times.length > 1 ? (times[0] ?? end) : end - EMPTY_SPAN_S, end];
}

function lonePoints({ data }: uPlot, series: number): number[] {
  const values = Array.from(data[series] ?? []);
  const isSet = (at: number): boolean => typeof values[at] === 'number';
  return [...values.keys()].filter((at) => isSet(at) && !isSet(at - 1) && !isSet(at + 1));
}
