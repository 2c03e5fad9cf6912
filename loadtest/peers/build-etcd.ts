/** `npm run bench:etcd`: builds the etcd server that the benchmarks compare with, from source. */
import { messageOf } from '../../src/collections/error-message.js';
import { runGo } from '../../test/repo/go-module.js';
import { ETCD_FLAGS, WORKER_MODULE } from '../languages/programs.js';
import { say } from '../meters/window.js';
import { EXIT_UNAVAILABLE } from '../usage-error.js';
import { ETCD_PROGRAM, Etcd } from './etcd.js';

say('building etcd from the Go module proxy; this takes a few minutes');
try {
  const server = 'go.etcd.io/etcd/server/v3';
  await runGo(WORKER_MODULE, 'build', ...ETCD_FLAGS, '-o', ETCD_PROGRAM, server);
  say(`built ${new Etcd().version()} as ${ETCD_PROGRAM}`);
} catch (error) {
  say(messageOf(error));
  process.exitCode = EXIT_UNAVAILABLE;
}
