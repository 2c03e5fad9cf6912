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

/** Resolves with whether the answer is yes, or with null if there is no terminal to ask at. */
export async function askAtTerminal(input: CommandInput, text: string): Promise<boolean | null> {
  if (input.output.isJson || !process.stdin.isTTY || !process.stderr.isTTY) return null;
  const answer = await ask(`${text} [y/N] `);
  if (answer !== null) return /^y(es)?$/i.test(answer.trim());
  process.stderr.write('\n');
  throw new CliError('NOT_CONFIRMED', 'nothing was changed');
}

/**
 * Resolves with true after --yes or the answer yes, and with false if there is no terminal to ask
 * at. Rejects with NOT_CONFIRMED after any other answer.
 */
export async function confirmAtTerminal(input: CommandInput, question: string): Promise<boolean> {
  if (input.flag('yes')) return true;
  const answer = await askAtTerminal(input, question);
  if (answer === false) throw new CliError('NOT_CONFIRMED', 'nothing was changed');
  return answer === true;
}
