/**
 * Headless Chromium through Playwright, one browser per test, and the checks that apply to every
 * page.
 */
import { type Browser, chromium, type Locator, type Page, type Route } from 'playwright-core';
import type { Test } from 'tap';
import { findProgram } from '../cluster/programs.js';

const FLAGS = ['--disable-gpu', '--disable-dev-shm-usage'];
/** WCAG 2, level AA, for text of any size. */
const CONTRAST_LEAST = 4.5;

export const SIZES = [
  { width: 1_280, height: 900 },
  { width: 390, height: 800 },
];

export interface Opened {
  readonly page: Page;
  /** What went wrong in the page: errors that it threw, errors in its console. */
  readonly problems: string[];
  /** Hosts that the page asked. */
  readonly hosts: Set<string>;
}

/** Playwright's default flags turn Chromium's background networking off. */
export function startBrowser(): Promise<Browser> {
  const executablePath = findProgram('chromium', 'chromium');
  // Chromium refuses to run its sandbox as root. Without it, Playwright adds --no-sandbox.
  const chromiumSandbox = process.getuid?.() !== 0;
  return chromium.launch({ executablePath, chromiumSandbox, args: FLAGS });
}

/** Ends with the test. */
export async function launchBrowser(t: Test): Promise<Browser> {
  const browser = await startBrowser();
  t.teardown(() => browser.close());
  return browser;
}

export async function open(browser: Browser, url: string, options: object): Promise<Opened> {
  const page = await browser.newPage(options);
  const problems: string[] = [];
  const hosts = new Set<string>();
  page.on('pageerror', (error) => problems.push(error.message));
  page.on('console', (message) => {
    if (message.type() === 'error') problems.push(message.text());
  });
  page.on('request', (request) => hosts.add(new URL(request.url()).host));
  await page.goto(url);
  return { page, problems, hosts };
}

/** The text as it is laid out, with white space between cells. */
export function textOf(place: Locator): Promise<string> {
  // biome-ignore lint/performance/useDomNodeTextContent: textContent joins the cells of a row
  return place.innerText();
}

/** Relative luminance of `rgb(r, g, b)`. */
function luminance(colour: string): number {
  const [red = 0, green = 0, blue = 0] = (colour.match(/[\d.]+/g) ?? []).map(Number);
  const linear = [red, green, blue].map((part) => {
    const share = part / 255;
    return share <= 0.039_28 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4;
  });
  return 0.212_6 * (linear[0] ?? 0) + 0.715_2 * (linear[1] ?? 0) + 0.072_2 * (linear[2] ?? 0);
}

function contrast(left: string, right: string): number {
  const [dark = 0, light = 0] = [luminance(left), luminance(right)].sort((a, b) => a - b);
  return (light + 0.05) / (dark + 0.05);
}

/** Each of these places that cannot be read well on its background, and a page that is too wide. */
export async function colourProblems(page: Page, places: readonly string[]): Promise<string[]> {
  const problems: string[] = [];
  const [width, view] = (await page.evaluate(
    '[document.documentElement.scrollWidth, innerWidth]',
  )) as [number, number];
  if (width > view) problems.push(`${width} columns, there are ${view}`);
  const colours = (await page.evaluate(`${JSON.stringify(places)}.map((each) => {
    let place = document.querySelector(each);
    const ink = getComputedStyle(place).color;
    const clear = 'rgba(0, 0, 0, 0)';
    while (getComputedStyle(place).backgroundColor === clear) place = place.parentElement;
    return [each, ink, getComputedStyle(place).backgroundColor];
  })`)) as [string, string, string][];
  for (const [place, ink, fixture] of colours) {
    const found = contrast(ink, fixture);
    if (found < CONTRAST_LEAST) problems.push(`${place}: contrast ${found.toFixed(2)}`);
  }
  return problems;
}

/** Holds the next matching request back. Resolves with a function that lets it go to the node. */
export function holdRequest(page: Page, url: string | RegExp): Promise<() => Promise<void>> {
  return new Promise((resolve) => {
    const hold = (route: Route): void =>
      resolve(async () => {
        await route.continue();
        await (await route.request().response())?.finished();
      });
    void page.route(url, hold, { times: 1 });
  });
}

/** Makes the page's pauses ten times shorter from its next load on, so that a test waits less. */
export async function shortenPauses(page: Page): Promise<void> {
  await page.addInitScript(`for (const name of ['setTimeout', 'setInterval']) {
    const original = window[name];
    window[name] = (call, ms = 0) => original(call, ms / 10);
  }`);
}
