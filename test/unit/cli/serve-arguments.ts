/** Reads the options of `serve` from an object whose keys are the flags in camel case. */
import assert from 'node:assert';
import { GivenValues, type Layer } from '../../../src/cli/serve/given.js';
import { readServeOptions } from '../../../src/cli/serve/node-options.js';
import { orFirstError } from '../../../src/ops/terminal/option-error.js';
import type { ServeOptions } from '../../../src/server/serve-options.js';

export interface ServeArguments {
  readonly environment?: NodeJS.ProcessEnv;
  readonly [flag: string]: unknown;
}

/** Throws the first OptionError. */
export function parseServeOptions({ environment = {}, ...flags }: ServeArguments): ServeOptions {
  const layer: Layer = new Map();
  for (const [key, value] of Object.entries(flags)) {
    const name = key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    const items = [value ?? []].flat().map((item) => ({ text: String(item), source: `--${name}` }));
    layer.set(name, items);
  }
  const given = new GivenValues(layer);
  const options = orFirstError((errors) => readServeOptions(given, errors, environment));
  assert(options !== undefined);
  return { ...options, keySources: null };
}
