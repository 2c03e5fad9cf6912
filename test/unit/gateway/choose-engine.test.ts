/** Which engine `--http-engine` gives. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { chooseEngine } from '../../../src/gateway/http/engines/choose-engine.js';
import type { HttpServer } from '../../../src/gateway/http/engines/engine.js';
import { loadUws } from '../../../src/gateway/http/engines/uws-library.js';
import { uwsSkip } from '../../cluster/http/engines.js';
import { compiledFile } from '../../repo/paths.js';

t.test('auto means node, and does not load uWebSockets.js', async (t) => {
  t.equal(chooseEngine('auto', () => assert.fail('it was loaded')).name, 'node');
});

t.test('without a native build uws is refused', async (t) => {
  const refusal = { name: 'EngineUnavailable', message: /not installed.*--http-engine node/ };
  t.throws(() => chooseEngine('uws', () => 'uWebSockets.js is not installed'), refusal);
});

t.test('the JavaScript fallback is never loaded', async (t) => {
  const library = pathToFileURL(compiledFile('src/gateway/http/engines/uws-library.ts'));
  const program = `import { loadUws } from '${library}'; console.log(typeof loadUws());`;
  const env = { ...process.env, UWS_USE_FALLBACK: '1' };
  const out = execFileSync(process.execPath, ['--input-type=module', '-e', program], { env });
  t.equal(out.toString(), `${typeof loadUws()}\n`, 'the fallback would announce itself');
});

for (const name of ['node', 'uws'] as const) {
  const skip = name === 'uws' && uwsSkip();
  t.test(`${name}: a failed listen has the system’s code`, { skip }, async (t) => {
    const engine = chooseEngine(name);
    const open = (): HttpServer => {
      const server = engine.createServer({ onCall: () => undefined, onUpgrade: () => null });
      t.teardown(() => server.close());
      return server;
    };
    const port = await open().listen('127.0.0.1', 0);
    await t.rejects(open().listen('127.0.0.1', port), { code: 'EADDRINUSE' });
    // RFC 5737 reserves this address, so no interface has it. Binding sends nothing.
    await t.rejects(open().listen('192.0.2.1', port), { code: 'EADDRNOTAVAIL' });
  });
}
