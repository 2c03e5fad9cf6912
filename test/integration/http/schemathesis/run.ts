/**
 * `run.js PYTHON ROUTE…`: starts a node, runs Schemathesis against these routes, and prints an
 * Outcome. It refuses to run where there is any network but loopback.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import path from 'node:path';
import { Cluster } from '../../../cluster/harness/cluster.js';
import { projectFile } from '../../../repo/paths.js';
import { TEST_SEED } from '../../../repo/seed.js';

export interface Outcome {
  /** The tool's exit code, and its report. */
  readonly status: number | null;
  readonly output: string;
  /** For each route, how often it answered with each HTTP status. */
  readonly answers: Record<string, Record<string, number>>;
  readonly isServing: boolean;
}

const CHECKS = [
  'no_internal_error',
  'status_code_conformance',
  'content_type_conformance',
  'response_headers_conformance',
  'response_schema_conformance',
];
const EXAMPLES = process.env['HOLDFAST_SCHEMATHESIS_EXAMPLES'] ?? '50';

function explore(cluster: Cluster, python: string, ids: readonly string[]) {
  const answersFile = path.join(cluster.directory, 'answers');
  const words = [
    ...['-B', '-m', 'schemathesis.cli', '--no-color', 'run', `${cluster.httpUrl(1)}/openapi.json`],
    ...['--checks', CHECKS.join(), '--phases', 'coverage,fuzzing', '--mode', 'all'],
    ...['--max-examples', EXAMPLES, '--seed', `${TEST_SEED}`, '--generation-database', 'none'],
    ...['--request-timeout', '60', '--suppress-health-check', 'all', '--continue-on-failure'],
    ...ids.flatMap((id) => ['--include-operation-id', id]),
  ];
  const env = {
    PATH: process.env['PATH'],
    SCHEMATHESIS_HOOKS: 'hooks',
    PYTHONPATH: projectFile('test/integration/http/schemathesis'),
    HOLDFAST_URL: cluster.httpUrl(1),
    HOLDFAST_ANSWERS: answersFile,
  };
  const options = { cwd: cluster.directory, env, encoding: 'utf8', maxBuffer: 64 << 20 } as const;
  const { status, stdout, stderr } = spawnSync(python, words, options);
  const answers: Outcome['answers'] = {};
  for (const line of readFileSync(answersFile, { encoding: 'utf8', flag: 'a+' }).split('\n')) {
    const [id = '', code] = line.split(' ');
    if (code !== undefined)
      answers[id] = { ...answers[id], [code]: (answers[id]?.[code] ?? 0) + 1 };
  }
  return { status, output: stdout + stderr, answers };
}

const interfaces = Object.keys(networkInterfaces()).join();
if (interfaces !== 'lo') throw new Error(`wanted only loopback, but found ${interfaces}`);
const [python = '', ...ids] = process.argv.slice(2);
const cluster = await Cluster.start({ nodes: 1, hasBallast: false, logLevel: 'warn' });
try {
  const explored = explore(cluster, python, ids);
  const ready = await fetch(`${cluster.httpUrl(1)}/readyz`).catch(() => null);
  const output = `${explored.output}\nThe node said:\n${cluster.output(1).slice(-4_000)}`;
  const outcome: Outcome = { ...explored, output, isServing: ready?.ok === true };
  process.stdout.write(JSON.stringify(outcome));
} finally {
  await cluster.close();
}
