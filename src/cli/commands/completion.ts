/** `holdfast completion SHELL`: prints the script that makes a shell complete `holdfast`. */
import type { CommandInput, CommandSpec } from '../../ops/terminal/command.js';
import { ExitCode } from '../../ops/terminal/exit-codes.js';
import { OptionError } from '../../ops/terminal/option-error.js';
import { SCRIPTS } from '../completion/scripts.js';

const SHELLS = [...SCRIPTS.keys()];

async function run(input: CommandInput): Promise<number> {
  const [shell = ''] = input.args;
  const script = SCRIPTS.get(shell);
  if (script === undefined) {
    throw new OptionError('SHELL', `give one of ${SHELLS.join(', ')}, not '${shell}'`);
  }
  input.output.result({ shell, script }, script.trimEnd().split('\n'));
  return ExitCode.Ok;
}

export const completionCommand: CommandSpec = {
  path: ['completion'],
  scope: 'local',
  summary: 'print a script for shell completion',
  details:
    'The script completes commands, flags, their values and paths. It asks the `holdfast` on the ' +
    'PATH at every Tab, so it stays right after an upgrade, and it never contacts a cluster. To ' +
    'load it, put `source <(holdfast completion bash)` into ~/.bashrc, the same with zsh into ' +
    '~/.zshrc after compinit, or `holdfast completion fish | source` into config.fish.',
  arguments: [{ name: 'SHELL', summary: SHELLS.join(', '), isRequired: true, choices: SHELLS }],
  options: [],
  examples: [{ args: 'completion bash', description: 'the script for bash' }],
  run,
};
