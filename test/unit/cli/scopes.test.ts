/** Every command declares which shards it covers, and has the flags that its scope needs. */
import t from 'tap';
import { COMMANDS } from '../../../src/cli/commands/table.js';
import { COMMAND_SCOPES, type CommandSpec } from '../../../src/ops/terminal/command.js';

const has = ({ options }: CommandSpec, flag: string) => options.some(({ name }) => name === flag);
const namesOf = (isWrong: (spec: CommandSpec) => boolean): string[] =>
  COMMANDS.filter(isWrong).map(({ path }) => path.join(' '));

t.test('every command declares its scope', async (t) => {
  t.strictSame(
    namesOf(({ scope }) => !Object.hasOwn(COMMAND_SCOPES, scope)),
    [],
  );
});

t.test('a command that connects to a cluster is not local', async (t) => {
  // A profile only stores the endpoints.
  const connects = (spec: CommandSpec) => has(spec, 'endpoints') && spec.path[0] !== 'profile';
  t.strictSame(
    namesOf((spec) => connects(spec) === (spec.scope === 'local')),
    [],
  );
});

t.test('a command that covers one shard lets the caller choose it', async (t) => {
  t.strictSame(
    namesOf((spec) => ['one', 'copy', 'named'].includes(spec.scope) && !has(spec, 'shard')),
    [],
  );
});
