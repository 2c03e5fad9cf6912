/**
 * Chooses the node's HTTP engine, and logs the choice.
 *
 * It runs before anything is opened, so that a start with an engine that is not available leaves
 * no trace in the data directory.
 */

import { isIP } from 'node:net';
import { chooseEngine, NODE_ENGINE } from '../gateway/http/engines/choose-engine.js';
import type { HttpEngine } from '../gateway/http/engines/engine.js';
import { withPolicy } from '../gateway/http/engines/refusals.js';
import { guardUws } from '../gateway/http/engines/uws-guard.js';
import type { PortPolicy } from '../net/port-policy.js';
import type { IoThreads } from '../net/threads/io-threads.js';
import type { Logger } from '../observe/logger.js';
import { UWS_OPEN_FILES_LEAST } from './limits.js';
import type { ServeOptions } from './serve-options.js';

const KEY_WARNING =
  'with uWebSockets.js, an acquire, and the opening or take-over of a session, is refused if it ' +
  'has an Idempotency-Key header. Use --http-engine node unless all callers send request_id';

const UWS_REPLACED =
  'half of the open files are in use, and uWebSockets.js cannot bound its connections: ' +
  "they were closed, and Node's engine serves the HTTP port until the next start";

/** What these options need and uWebSockets.js cannot do; '' if there is nothing. */
function lackOfUws({ tlsFiles, connectionsPerAddress }: ServeOptions, filesLimit: number): string {
  if (tlsFiles !== undefined) {
    return 'uWebSockets.js cannot read client certificates or serve TLS beside plain text';
  }
  if (filesLimit < UWS_OPEN_FILES_LEAST) {
    return `uWebSockets.js cannot count connections, and only ${filesLimit} files may be open`;
  }
  return connectionsPerAddress === undefined ? '' : 'uWebSockets.js cannot count connections';
}

/** Warns, or throws EngineUnavailable, as the node would at its start, given enough open files. */
export function checkHttpEngine(options: ServeOptions, logger: Pick<Logger, 'warn'>): void {
  if (options.http === null || lackOfUws(options, Infinity) !== '') return;
  if (options.httpEngine === 'uws') logger.warn({}, KEY_WARNING);
  chooseEngine(options.httpEngine);
}

/** Null for a node without an HTTP port. Throws EngineUnavailable. */
export function openHttpEngine(
  options: ServeOptions,
  policy: PortPolicy,
  logger: Logger,
  threads: IoThreads | null,
  filesLimit: number,
): HttpEngine | null {
  if (options.http === null) return null;
  const lack = options.httpEngine === 'uws' ? lackOfUws(options, filesLimit) : '';
  if (lack !== '') {
    logger.warn({}, `--http-engine uws is ignored, and Node's engine serves: ${lack}`);
  }
  const engine = lack === '' ? chooseEngine(options.httpEngine) : NODE_ENGINE;
  logger.info({ engine: engine.name }, 'HTTP engine chosen');
  if (engine.name === 'uws') logger.warn({}, KEY_WARNING);
  const events = {
    onReplaced: () => logger.warn({}, UWS_REPLACED),
    onFailed: ({ message }: Error) => logger.error({ reason: message }, 'the HTTP port is closed'),
  };
  const bounded =
    engine.name === 'uws' ? guardUws(engine, NODE_ENGINE, filesLimit, events) : engine;
  return withPolicy(bounded, policy, options.httpPrefix, threads);
}

/** The values of --http-name, and the hosts under which this node is a member. */
export function allowedHttpNames({ httpNames, members, nodeId, http }: ServeOptions): string[] {
  const self = members.find((member) => member.nodeId === nodeId);
  const own = self === undefined || http === null ? [] : [self.client, self.peer];
  const named = own.filter(({ host }) => isIP(host) === 0);
  return [...httpNames, ...named.map(({ host }) => `${host}:${http?.port}`)];
}
