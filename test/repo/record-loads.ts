/**
 * For `node --import`: appends each source or package file that the main thread loads to the file
 * that HOLDFAST_TEST_LOADS names. The debugger reports ES modules and CommonJS alike.
 */

import { appendFileSync } from 'node:fs';
import { Session } from 'node:inspector';
import { isMainThread } from 'node:worker_threads';

/** Captures a name such as `cli/main.js` or `pino/pino.js`. */
const LOADED_FILE = /^.*\/(?:dist-test\/src|node_modules)\/(.*)$/;

const record = process.env['HOLDFAST_TEST_LOADS'];
if (record !== undefined && isMainThread) {
  const session = new Session();
  session.connect();
  session.on('Debugger.scriptParsed', ({ params }) => {
    const [, name] = LOADED_FILE.exec(params.url) ?? [];
    if (name !== undefined) appendFileSync(record, `${name}\n`);
  });
  session.post('Debugger.enable');
}
