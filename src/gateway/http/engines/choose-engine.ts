/**
 * Turns the value of `--http-engine` into an engine.
 *
 * `auto` takes uWebSockets.js only when its native module loads and its parser passes the probe.
 * `uws` takes it whenever it loads.
 */
import type { HttpEngine, HttpHandlers, HttpServer } from './engine.js';
import { NodeServer } from './node-server.js';
import { CUTS_HEADER_VALUES, findParserFault } from './parser-probe.js';
import { loadUws, type UwsLibrary } from './uws-library.js';
import { UwsServer } from './uws-server.js';

/** `--http-engine uws` was given, and uWebSockets.js cannot be used. */
export class EngineUnavailable extends Error {
  override readonly name = 'EngineUnavailable';
}

export interface EngineChoice {
  readonly engine: HttpEngine;
  /** What is wrong with the installed uWebSockets.js; '' when nothing is, or it was not tried. */
  readonly uwsProblem: string;
}

export const NODE_ENGINE: HttpEngine = {
  name: 'node',
  cutsHeaderValues: false,
  createServer: (handlers, policy, threads) => new NodeServer(handlers, policy, threads),
};

/** Rejects with EngineUnavailable. */
export async function chooseEngine(
  wanted: 'auto' | HttpEngine['name'],
  load: () => UwsLibrary | string = loadUws,
): Promise<EngineChoice> {
  if (wanted === 'node') return { engine: NODE_ENGINE, uwsProblem: '' };
  const library = load();
  if (typeof library === 'string') {
    if (wanted === 'auto') return { engine: NODE_ENGINE, uwsProblem: library };
    throw new EngineUnavailable(
      `--http-engine uws: ${library}. Install a build of uWebSockets.js for this Node, ` +
        'or use --http-engine node',
    );
  }
  const createServer = (handlers: HttpHandlers): HttpServer => new UwsServer(library, handlers);
  const fault = await findParserFault(createServer).catch(
    (error: Error) => `could not be probed (${error.message})`,
  );
  const uwsProblem = fault === '' ? '' : `the installed uWebSockets.js ${fault}`;
  if (fault !== '' && wanted === 'auto') return { engine: NODE_ENGINE, uwsProblem };
  const cutsHeaderValues = fault === CUTS_HEADER_VALUES;
  return { engine: { name: 'uws', cutsHeaderValues, createServer }, uwsProblem };
}
