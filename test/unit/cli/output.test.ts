/** Lines for people. */
import t from 'tap';
import { formatTable, ProcessOutput } from '../../../src/ops/terminal/output.js';

t.test('a caller’s text cannot forge a row or control the terminal', async (t) => {
  const rows = [
    ['a\nb', 'é'],
    ['\u001b[2J', '\u009b'],
  ];
  t.strictSame(formatTable(rows), ['a\\x0ab   é', '\\x1b[2J  \\x9b']);
});

t.test('failures and remarks are escaped too, and JSON keeps the true value', async (t) => {
  const hostile = 'a\n\u001b\u007f\u009b\u202e\u2066\u2028\u2029\u200f\ufeffé';
  const shown = 'a\\x0a\\x1b\\x7f\\x9b\\u202e\\u2066\\u2028\\u2029\\u200f\\ufeffé';
  const print = (isJson: boolean): string[] => {
    const written: string[] = [];
    const sink = { write: (text: string) => written.push(text) };
    const output = new ProcessOutput(isJson, sink, sink);
    output.result(hostile, [hostile]);
    output.note(hostile);
    output.failure('FAULT', hostile, { hostile });
    return written;
  };
  t.strictSame(print(false), [`${shown}\n`, `holdfast: ${shown}\n`, `holdfast: FAULT: ${shown}\n`]);
  for (const line of print(true)) t.match(line, /^[ -~é]+\n$/);
  t.strictSame(
    print(true).map((line) => JSON.parse(line)),
    [hostile, { remark: hostile }, { error: { code: 'FAULT', message: hostile, hostile } }],
  );
});

t.test('a caller’s text is escaped in every other line of a result too', async (t) => {
  const written: string[] = [];
  const sink = { write: (text: string) => written.push(text) };
  new ProcessOutput(false, sink, sink).result({}, ['request x\n99  payroll  granted']);
  t.strictSame(written, ['request x\\x0a99  payroll  granted\n']);
});
