/** The conformance suite on both HTTP engines. docs/reference/http.md lists the known failures. */
import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { compiledFile, projectFile } from '../../repo/paths.js';
import { Cluster } from '../harness/cluster.js';
import { RawHttp } from '../harness/raw-http.js';
import { CASES } from './conformance.js';
import { uwsSkip } from './engines.js';

const PINNED_UWS = '20.30.0-unofficial.0';
/** Each of these must fail on the pinned build, so that the list cannot go stale. */
const PINNED_UWS_FAILURES = [
  'HTTP/1.0',
  'a request without Host',
  'a target in absolute form',
  'pipelined requests take effect and are answered in order',
  'every request of a very long pipeline is answered',
  'a client that has shut down its sending half gets its answers',
  'what follows a request in a pipeline does not cost it its answer',
  'a malformed chunk is answered with 400',
  'any valid header name',
  'hundreds of headers',
  'a large cookie in several packets',
  'headers beyond the limit are answered with 431',
  'chunk extensions',
  'the announced keep-alive is longer than a load balancer’s 600 s',
  'ASCII keys are accepted',
  'a short key may begin or end with punctuation',
];
const ANSWER_MS_MAX = 60_000;
/** Most known failures are silence. A slow machine can only make them fail, as they must. */
const KNOWN_FAILURE_MS = 300;
/** A wrong answer, a closed connection or a timeout, but no TypeError from the test itself. */
const WRONG_OR_NO_ANSWER = { name: /^(AssertionError|Hopeless|Error)$/ };

function knownFailures(engine: string): readonly string[] {
  if (engine === 'node') return [];
  const manifest = readFileSync(projectFile('node_modules/uWebSockets.js/package.json'), 'utf8');
  return JSON.parse(manifest).version === PINNED_UWS ? PINNED_UWS_FAILURES : [];
}

t.test('every known failure is the name of a case', async (t) => {
  const unknown = PINNED_UWS_FAILURES.filter((name) => !(name in CASES));
  t.strictSame(unknown, []);
});

for (const engine of ['node', 'uws']) {
  t.test(`--http-engine ${engine}`, { skip: engine === 'uws' && uwsSkip() }, async (t) => {
    const preload = pathToFileURL(compiledFile('test/cluster/http/faults-preload.ts'));
    const cluster = await Cluster.start({
      test: t,
      nodes: 1,
      nodeFlags: [`--import=${preload}`],
      nodeArguments: () => [
        `--http-engine=${engine}`,
        '--http-name=locks.test',
        '--http-name=proxy.test:8080',
        '--http-prefix=/holdfast',
      ],
    });
    t.match(cluster.output(1), `"engine":"${engine}"`);
    for (const [name, run] of Object.entries(CASES)) {
      const isKnownFailure = knownFailures(engine).includes(name);
      const opened: RawHttp[] = [];
      const result = run(() => {
        const timeoutMs = isKnownFailure ? KNOWN_FAILURE_MS : ANSWER_MS_MAX;
        opened.push(new RawHttp(cluster.httpUrl(1), timeoutMs));
        return opened.at(-1) as RawHttp;
      });
      if (isKnownFailure) await t.rejects(result, WRONG_OR_NO_ANSWER, `known failure: ${name}`);
      else await t.resolves(result, name);
      for (const connection of opened) connection.close();
    }
    t.match(cluster.output(1), /planted in an answer.*an HTTP request failed/, 'it is logged');
    t.equal(await cluster.terminate(1), 'status 0', 'the node ran throughout, and stops cleanly');
  });
}
