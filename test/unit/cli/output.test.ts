/** Lines for people. */
import t from 'tap';
import { formatTable, ProcessOutput } from '../../../src/cli/output.js';

t.test('what a caller wrote forges no row and drives no terminal', async (t) => {
  const rows = [
    ['a\nb', 'é'],
    ['\u001b[2J', '\u009b'],
  ];
  t.strictSame(formatTable(rows), ['a\\x0ab   é', '\\x1b[2J  \\x9b']);
});

t.test('nor does it in any other line of a result', async (t) => {
  const written: string[] = [];
  const sink = { write: (text: string) => written.push(text) };
  new ProcessOutput(false, sink, sink).result({}, ['request x\n99  payroll  granted']);
  t.strictSame(written, ['request x\\x0a99  payroll  granted\n']);
});
