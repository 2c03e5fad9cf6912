import t from 'tap';
import { arrangeArguments } from '../../../src/cli/command-line.js';
import { LOADERS, loadCommands, loadNamedCommands } from '../../../src/cli/commands/loaders.js';
import { COMMANDS } from '../../../src/cli/commands/table.js';

t.test('each loader is listed under the first word of every command that it loads', async (t) => {
  for (const loader of LOADERS) {
    const words = (await loadCommands([loader])).map(({ path }) => path[0]);
    t.strictSame([...new Set(words)], [loader[0]], loader[0]);
  }
});

t.test('the commands loaded for a command line parse it as the whole table does', async (t) => {
  const lines = [
    ...COMMANDS.map(({ path }) => path.join(' ')),
    ...['members', 'policies rm a', 'list', 'settings ls', 'admin nonsense', 'guard'],
    ...['--json get a', '--endpoints lock get a', '--timeout=1s admin --json list sessions'],
  ];
  for (const line of lines) {
    const args = line.split(' ');
    const loaded = (await loadNamedCommands(args)) ?? [];
    t.strictSame(arrangeArguments(loaded, args), arrangeArguments(COMMANDS, args), line);
  }
});

t.test('a command line that names no command needs the whole table', async (t) => {
  for (const line of [
    '',
    '--help',
    'help lock',
    'lokc',
    '--endpoints lock',
    '__complete -- lock',
  ]) {
    t.equal(await loadNamedCommands(line.split(' ')), undefined, line);
  }
});
