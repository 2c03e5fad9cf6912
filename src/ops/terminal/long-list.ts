/**
 * Prints a list of any length with bounded memory. A list of one block is printed whole or not at
 * all. A longer one is printed as it arrives, so a failure leaves it incomplete.
 */
import { printableJson } from '../../views/shell-quote.js';
import type { Output } from './command.js';
import { formatTable } from './output.js';

/** The columns of the text are aligned within each block. */
export const BLOCK_ROWS = 10_000;

export interface ListFormat<Item> {
  /** The only field of the JSON object. */
  readonly name: 'locks';
  readonly headings: readonly string[];
  json(item: Item): unknown;
  cells(item: Item): string[];
}

/** Resolves with the number of items. It stops early if the reader has gone. */
export async function printList<Item>(
  output: Output,
  items: AsyncIterable<Item>,
  { name, headings, json, cells }: ListFormat<Item>,
): Promise<number> {
  let done = 0;
  const block: Item[] = [];
  const printBlock = (): void => {
    if (output.isJson) {
      const rows = block.map((item) => printableJson(json(item)));
      output.part((done === 0 ? `{"${name}":[` : ',') + rows.join(','));
    } else if (block.length > 0) {
      const lines = formatTable([headings, ...block.map(cells)]).slice(done === 0 ? 0 : 1);
      output.part(`${lines.join('\n')}\n`);
    }
    done += block.splice(0).length;
  };
  for await (const item of items) {
    if (block.length === BLOCK_ROWS) {
      printBlock();
      if (!(await output.waitForReader({ step: 'listing', unit: name, done }))) return done;
    }
    block.push(item);
  }
  printBlock();
  if (output.isJson) output.part(']}\n');
  return done;
}
