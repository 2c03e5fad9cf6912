/**
 * Runs the commands of a section of docs/operations as they are written. A command is a line of an
 * `sh` block or a `holdfast …` span; a test adds only what the page leaves open, such as addresses.
 */
import { codeBlocks, codeSpans, pages, readPage } from '../../docs/markdown.js';
import { Cli, type CliEnd, type CliTest } from './cli.js';

function sectionOf(heading: string): string {
  const sections = pages()
    .filter((page) => page.startsWith('docs/operations/'))
    .flatMap((page) => readPage(page).split(/^#+ /m));
  const section = sections.find((text) => text.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`there is no heading '${heading}'`);
  return section;
}

/** The lines of the `sh` blocks under a heading. */
export function shellLines(heading: string): string[] {
  const blocks = codeBlocks(sectionOf(heading)).filter(({ language }) => language === 'sh');
  return blocks.flatMap(({ text }) => text.trim().split('\n'));
}

export class Runbook {
  /** Commands that were not taken yet, without `npx holdfast`. */
  readonly left: string[];

  /** `endpoints`: of the cluster that stands for the local one. `directory`: where commands run. */
  constructor(
    private readonly test: CliTest,
    heading: string,
    private readonly endpoints: string,
    private readonly directory?: string,
  ) {
    const spans = codeSpans(sectionOf(heading)).filter((span) => span.startsWith('holdfast '));
    const lines = [...shellLines(heading), ...spans];
    this.left = lines.map((line) => line.replace(/^(npx )?holdfast /, ''));
  }

  /**
   * Removes the first remaining command with this beginning and returns its arguments. `more` fills
   * each `…`, and the rest is appended.
   */
  take(beginning: string, ...more: string[]): string[] {
    const at = this.left.findIndex((line) => line.startsWith(beginning));
    if (at < 0) throw new Error(`no '${beginning}' is left of: ${this.left.join('; ')}`);
    const written = this.left.splice(at, 1)[0]?.match(/"[^"]*"|\S+/g) ?? [];
    const words = written.map((word) => (word === '…' ? (more.shift() ?? word) : word));
    return [...words.map((word) => word.replaceAll('"', '')), ...more];
  }

  /** Takes a command and runs it to its end. */
  tryRun(beginning: string, ...more: string[]): Promise<CliEnd> {
    const environment = { HOLDFAST_ENDPOINTS: this.endpoints };
    return new Cli(this.test, this.take(beginning, ...more), environment, this.directory).ended;
  }

  /** The same; resolves with what it printed, rejects when its status is not 0. */
  async run(beginning: string, ...more: string[]): Promise<string> {
    const { status, out, err } = await this.tryRun(beginning, ...more);
    if (status !== 0) throw new Error(`${beginning} ended with ${status}: ${out}${err}`);
    return out;
  }
}
