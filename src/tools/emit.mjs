/**
 * Does what `tsc -p tsconfig.build.json` does, and adds constant bindings and a CommonJS copy.
 *
 * On compiler errors it prints them and exits with status 1, but still writes the code. It runs in
 * its own process, so that `npm start` does not keep the compiler in memory.
 */

import path from 'node:path';
import ts from 'typescript';
import { writeCommonJs } from './commonjs.mjs';
import { constantBindings } from './constant-bindings.mjs';
import { withAssetsInlined } from './inline-assets.mjs';
import { root } from './project.mjs';

const problems = [];
const host = { ...ts.sys, onUnRecoverableConfigFileDiagnostic: (found) => problems.push(found) };
const file = path.join(root, 'tsconfig.build.json');
const config = ts.getParsedCommandLineOfConfigFile(file, undefined, host);
if (config !== undefined) {
  const program = ts.createProgram(config.fileNames, config.options);
  problems.push(...config.errors, ...ts.getPreEmitDiagnostics(program));
  /** @type {ts.WriteFileCallback} */
  const write = (output, text, _hasMark, _onError, [source] = []) =>
    ts.sys.writeFile(output, withAssetsInlined(text, source?.fileName ?? output));
  const emitted = program.emit(undefined, write, undefined, false, constantBindings);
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
