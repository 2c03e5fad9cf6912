/**
 * What `tsc -p tsconfig.build.json` does, with constant bindings and a CommonJS copy added.
 *
 * Prints the compiler's errors and ends with status 1 when there are any; the code is written all
 * the same. Started by build.mjs as a process of its own, so that `npm start` keeps no compiler.
 */

import path from 'node:path';
import ts from 'typescript';
import { writeCommonJs } from './commonjs.mjs';
import { constantBindings } from './constant-bindings.mjs';
import { root } from './project.mjs';

const problems = [];
const host = { ...ts.sys, onUnRecoverableConfigFileDiagnostic: (found) => problems.push(found) };
const file = path.join(root, 'tsconfig.build.json');
const config = ts.getParsedCommandLineOfConfigFile(file, undefined, host);
if (config !== undefined) {
  const program = ts.createProgram(config.fileNames, config.options);
  problems.push(...config.errors, ...ts.getPreEmitDiagnostics(program));
  const emitted = program.emit(undefined, undefined, undefined, false, constantBindings);
  problems.push(...emitted.diagnostics);
  if (problems.length === 0) writeCommonJs();
}
const names = {
  getCanonicalFileName: (name) => name,
  getCurrentDirectory: () => root,
  getNewLine: () => '\n',
};
process.stdout.write(ts.formatDiagnostics(ts.sortAndDeduplicateDiagnostics(problems), names));
process.exitCode = problems.length === 0 ? 0 : 1;
