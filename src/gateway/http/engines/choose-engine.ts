/** Turns the value of `--http-engine` into an engine. */
import type { HttpEngine } from './engine.js';
import { NodeServer } from './node-server.js';
import { loadUws } from './uws-library.js';
import { UwsServer } from './uws-server.js';

/** `--http-engine uws` was given, and uWebSockets.js cannot be used. */
export class EngineUnavailable extends Error {
  override readonly name = 'EngineUnavailable';
}

export const NODE_ENGINE: HttpEngine = {
  name: 'node',
  createServer: (handlers, policy, threads) => new NodeServer(handlers, policy, threads),
};

/** `auto` means `node`. Throws EngineUnavailable. */
export function chooseEngine(wanted: 'auto' | HttpEngine['name'], load = loadUws): HttpEngine {
  if (wanted !== 'uws') return NODE_ENGINE;
  const library = load();
  if (typeof library === 'string') {
    throw new EngineUnavailable(
      `--http-engine uws: ${library}. Install a build of uWebSockets.js for this Node, ` +
        'or use --http-engine node',
    );
  }
  return { name: 'uws', createServer: (handlers) => new UwsServer(library, handlers) };
}
