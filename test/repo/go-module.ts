/**
 * Runs the newest Go on a module that has third-party dependencies. They come from the caller's
 * module proxy, and the module's go.sum pins them.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { GO_ENVIRONMENT } from '../integration/clients/go-environment.js';
import { toolPath } from '../integration/cluster/programs.js';
import { projectFile } from './paths.js';

/** `module` is relative to the project. Resolves with the output, and rejects if Go fails. */
export async function runGo(module: string, ...words: string[]): Promise<string> {
  const env = {
    ...process.env,
    ...GO_ENVIRONMENT,
    GOPROXY: process.env['HOLDFAST_TEST_GOPROXY'] ?? process.env['GOPROXY'] ?? '',
    GOFLAGS: `${GO_ENVIRONMENT.GOFLAGS} -modcacherw`,
    CGO_ENABLED: '0',
  };
  try {
    const options = { cwd: projectFile(module), env };
    return (await promisify(execFile)(toolPath('go'), words, options)).stdout;
  } catch (error) {
    const { message, stdout = '' } = error as { message: string; stdout?: string };
    const needs = 'It needs Go 1.26 or later, on PATH or in HOLDFAST_TEST_TOOLS_BIN.';
    throw new Error(`go ${words[0]} failed in ${module}. ${needs}\n${message}${stdout}`.trim());
  }
}
