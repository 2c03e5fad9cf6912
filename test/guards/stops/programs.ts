/** Runs JavaScript that exports `debit` as a Holder, in a directory with its libraries. */
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import type { Test } from 'tap';
import ts from 'typescript';
import { projectFile } from '../../repo/paths.js';
import { Holder } from '../example-holder.js';

/** `source` may have types. The directory must have `holdfast` in its node_modules. */
export function commandFor(directory: string, source: string): string[] {
  const file = `${directory}/${randomUUID()}.mjs`;
  writeFileSync(file, ts.transpile(source, { target: ts.ScriptTarget.ES2022 }));
  return [process.execPath, projectFile('test/guards/stops/holder.mjs'), file];
}

export async function startHolder(t: Test, command: readonly string[]): Promise<Holder> {
  const holder = new Holder(command);
  t.teardown(() => holder.close());
  await holder.prints('holder ready');
  return holder;
}
