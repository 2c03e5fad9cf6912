/** Asks the operator before a step that is hard to undo. */
import { createInterface } from 'node:readline';
import type { CommandInput } from '../ops/terminal/command.js';
import { CliError } from '../ops/terminal/exit-codes.js';

/** Resolves with null at the end of input and on Ctrl-C. */
function ask(question: string): Promise<string | null> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  return new Promise<string | null>((resolve) => {
    terminal.once('close', () => resolve(null));
    terminal.question(question, resolve);
  }).finally(() => terminal.close());
}

/**
 * Resolves with true after --yes or the answer yes, and with false if there is no terminal to ask
 * at. Rejects with NOT_CONFIRMED after any other answer.
 */
export async function confirmAtTerminal(input: CommandInput, question: string): Promise<boolean> {
  if (input.flag('yes')) return true;
  if (input.output.isJson || !process.stdin.isTTY || !process.stderr.isTTY) return false;
  const answer = await ask(`${question} [y/N] `);
  if (answer === null) process.stderr.write('\n');
  if (/^y(es)?$/i.test(answer?.trim() ?? '')) return true;
  throw new CliError('NOT_CONFIRMED', 'nothing was changed');
}
