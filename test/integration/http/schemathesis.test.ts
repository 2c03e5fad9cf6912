/**
 * Schemathesis generates requests from the OpenAPI document of a real node. No answer may be a 500,
 * and each must match the document.
 *
 * A generated body can name any host, as the key set of an issuer does. So the nodes and the tool
 * run in a network namespace that has only loopback.
 */
import path from 'node:path';
import t, { type Test } from 'tap';
import { ROUTES } from '../../../src/gateway/http/api/routes.js';
import { compiledFile, projectFile, projectRoot } from '../../repo/paths.js';
import { toolPath } from '../cluster/programs.js';
import { run, scratchDirectory } from '../package/project.js';
import type { Outcome } from './schemathesis/run.js';

const DIRECTORY = 'test/integration/http/schemathesis';
const LOCK_VERBS: readonly unknown[] = ['self', 'lock', 'read', 'list', 'watch'];
const ALONE = ['unshare', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];

t.setTimeout(0);
const scratch = scratchDirectory(t);
const python = path.join(scratch, 'venv/bin/python');
await run(scratch, [toolPath('python3.14'), '-m', 'venv', 'venv']);
const pinned = ['--no-deps', '--requirement', projectFile(`${DIRECTORY}/requirements.txt`)];
await run(scratch, [python, '-m', 'pip', 'install', '--no-compile', ...pinned]);

/** Runs the tool against these routes of a new node. Resolves with those that succeeded. */
async function explore(test: Test, ids: readonly string[]): Promise<string[]> {
  const program = [process.execPath, compiledFile(`${DIRECTORY}/run.ts`), python];
  const outcome = JSON.parse(await run(projectRoot, [...ALONE, ...program, ...ids])) as Outcome;
  const { status, output, answers, isServing } = outcome;
  test.equal(status, 0, 'Schemathesis found nothing', { output });
  test.ok(isServing, 'the node still serves');
  test.strictSame(Object.keys(answers).sort(), [...ids].sort(), 'every route was asked');
  const total = Object.values(answers)
    .flatMap(Object.values)
    .reduce((sum, count) => sum + count);
  const succeeded = ids.filter((id) => (answers[id]?.['200'] ?? 0) > 0);
  test.comment(`${total} answers; ${succeeded.length} of ${ids.length} routes succeeded`);
  return succeeded;
}

const lockIds = ROUTES.filter(({ verb }) => LOCK_VERBS.includes(verb)).map(({ id }) => id);
const otherIds = ROUTES.map(({ id }) => id).filter((id) => !lockIds.includes(id));

t.test('the routes of lock users, each of which succeeds', { timeout: 0 }, async (test) => {
  test.strictSame(await explore(test, lockIds), lockIds);
});

t.test('the administrative routes, on a node of their own', { timeout: 0 }, async (test) => {
  await explore(test, otherIds);
});
