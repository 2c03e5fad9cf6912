/** Files just below the limit of 1 MiB that a parser could take quadratic time for. */
import t from 'tap';
import { parseConfig } from '../../../src/cli/serve/config-file.js';

const BYTES = 1_000_000;

function faultsOf(text: string): string[] {
  const faults: string[] = [];
  parseConfig(text, (_, reason) => faults.push(reason));
  return faults;
}

t.test('unclosed comments and quotes get one fault', async (t) => {
  t.equal(faultsOf('/* '.repeat(BYTES / 3)).length, 1);
  t.equal(faultsOf('"\\'.repeat(BYTES / 2)).length, 1);
});

t.test('no-break spaces are an empty file', async (t) => {
  t.strictSame(faultsOf('\u00a0'.repeat(BYTES / 2)), []);
});

t.test('too many values get one fault, which says so', async (t) => {
  const tooMany = ['the file has more than 10000 values'];
  t.strictSame(faultsOf(`zone: &a a\npeers: [${'*a,'.repeat(20_000)}]`), tooMany);
  t.strictSame(faultsOf('key: value\n'.repeat(20_000)), tooMany);
});

t.test('an alias has the value of the last anchor before it', async (t) => {
  const text = 'a: &x one\nb: &y [*x]\nc: &x two\nd: [*x, *y]';
  const value = parseConfig(text, (_, reason) => t.fail(reason))?.at(-1)?.value;
  t.strictSame(JSON.stringify(value).match(/one|two/g), ['two', 'one']);
});
