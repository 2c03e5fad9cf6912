/** Runs `holdfast` as an operator would during a chaos run, where any command may fail. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { compiledFile } from '../repo/paths.js';

/** Resolves with null if the command succeeds, and otherwise with what it said. */
export async function failureOf(words: readonly string[]): Promise<string | null> {
  try {
    await promisify(execFile)(process.execPath, [compiledFile('src/cli/main.ts'), ...words]);
    return null;
  } catch (error) {
    return String((error as { stderr?: string }).stderr || error).trim();
  }
}
