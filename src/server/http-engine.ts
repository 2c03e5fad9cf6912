/**
 * Chooses the node's HTTP engine, and logs the choice with its reason.
 *
 * It runs before anything is opened, so that a start with an engine that is not available leaves
 * no trace in the data directory.
 */

import { isIP } from 'node:net';
import { chooseEngine } from '../gateway/http/engines/choose-engine.js';
import type { HttpEngine } from '../gateway/http/engines/engine.js';
import { withPolicy } from '../gateway/http/engines/refusals.js';
import type { PortPolicy } from '../net/port-policy.js';
import type { IoThreads } from '../net/threads/io-threads.js';
import type { Logger } from '../observe/logger.js';
import type { ServeOptions } from './serve-options.js';

const KEY_WARNING =
  '. An acquire, and the opening or take-over of a session, is therefore refused if it has an ' +
  'Idempotency-Key header. Use --http-engine node unless all callers send request_id instead';

/** What these options need and uWebSockets.js cannot do; '' if there is nothing. */
function lackOfUws({ tlsFiles, connectionsPerAddress }: ServeOptions): string {
  if (tlsFiles !== undefined) {
    return 'uWebSockets.js cannot read client certificates or serve TLS beside plain text';
  }
  return connectionsPerAddress === undefined ? '' : 'uWebSockets.js cannot count connections';
}

/** Null for a node without an HTTP port. Rejects with EngineUnavailable. */
export async function openHttpEngine(
  options: ServeOptions,
  policy: PortPolicy,
  logger: Logger,
  threads: IoThreads | null,
): Promise<HttpEngine | null> {
  if (options.http === null) return null;
  const lack = options.httpEngine === 'node' ? '' : lackOfUws(options);
  if (lack !== '' && options.httpEngine === 'uws') {
    logger.warn({}, `--http-engine uws is ignored, and Node's engine serves: ${lack}`);
  }
  const choice = await chooseEngine(lack === '' ? options.httpEngine : 'node');
  const { engine } = choice;
  const uwsProblem = lack || choice.uwsProblem;
  const reason = uwsProblem === '' ? {} : { reason: uwsProblem };
  logger.info({ engine: engine.name, ...reason }, 'HTTP engine chosen');
  if (engine.name === 'uws' && uwsProblem !== '') {
    logger.warn({}, `${uwsProblem}${engine.cutsHeaderValues ? KEY_WARNING : ''}`);
  }
  return withPolicy(engine, policy, options.httpPrefix, threads);
}

/** The values of --http-name, and the hosts under which this node is a member. */
export function allowedHttpNames({ httpNames, members, nodeId, http }: ServeOptions): string[] {
  const self = members.find((member) => member.nodeId === nodeId);
  const own = self === undefined || http === null ? [] : [self.client, self.peer];
  const named = own.filter(({ host }) => isIP(host) === 0);
  return [...httpNames, ...named.map(({ host }) => `${host}:${http?.port}`)];
}
