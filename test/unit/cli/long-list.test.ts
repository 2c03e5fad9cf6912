import t from 'tap';
import { BLOCK_ROWS, printList } from '../../../src/ops/terminal/long-list.js';
import { ProcessOutput } from '../../../src/ops/terminal/output.js';

const FORMAT = {
  name: 'locks',
  headings: ['name'],
  json: (name: string) => ({ name }),
  cells: (name: string) => [name],
} as const;

function namesOf(length: number): string[] {
  return Array.from({ length }, (_, at) => `n${at}`);
}

async function print(isJson: boolean, names: readonly (string | Error)[], isRead = true) {
  let text = '';
  const sink = { write: (more: string) => (text += more), whenWritable: async () => isRead };
  async function* items() {
    for (const name of names) {
      if (name instanceof Error) throw name;
      yield name;
    }
  }
  const end = await printList(new ProcessOutput(isJson, sink, sink), items(), FORMAT).catch(String);
  return { end, text };
}

t.test('blocks join into one document or one table', async (t) => {
  for (const count of [0, 1, BLOCK_ROWS, BLOCK_ROWS + 1, 2 * BLOCK_ROWS]) {
    const names = namesOf(count);
    const json = `${JSON.stringify({ locks: names.map(FORMAT.json) })}\n`;
    t.ok((await print(true, names)).text === json, `${count} as JSON`);
    const { end, text } = await print(false, names);
    t.ok(text === (count === 0 ? '' : `name\n${names.join('\n')}\n`), `${count} as text`);
    t.equal(end, count);
  }
});

t.test('a failure prints nothing of a short list, and no valid JSON of a long one', async (t) => {
  t.same(await print(true, ['a', new Error('lost')]), { end: 'Error: lost', text: '' });
  const { text } = await print(true, [...namesOf(BLOCK_ROWS + 1), new Error('lost')]);
  t.ok(text.endsWith(`{"name":"n${BLOCK_ROWS - 1}"}`));
});

t.test('the list ends when its reader has gone', async (t) => {
  t.equal((await print(false, namesOf(2 * BLOCK_ROWS), false)).end, BLOCK_ROWS);
});

t.test('a name cannot control the terminal', async (t) => {
  t.equal((await print(false, ['\x1b\n'])).text, 'name\n\\x1b\\x0a\n');
  t.equal((await print(true, ['\x9b'])).text, '{"locks":[{"name":"\\u009b"}]}\n');
});
