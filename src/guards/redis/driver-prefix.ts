/** Finds the prefix that a driver puts before keys, but not into the commands of a script. */
import { badRequest } from '../../client/errors.js';
import { describe } from '../arguments.js';
import type { RedisCall } from './redis-call.js';

export class DriverPrefix {
  /** The driver's key prefix, once `find` has found it. */
  known: string | undefined;
  #found: Promise<string> | undefined;

  constructor(private readonly call: RedisCall) {}

  /** Asks Redis once how `key` arrives. Resolves with '' if the driver has no prefix. */
  find(key: string): Promise<string> {
    this.#found ??= this.#ask(key).catch((error: unknown) => {
      this.#found = undefined;
      throw error;
    });
    return this.#found;
  }

  /** Before version 5.9, ioredis adds its prefix only if the command's name is in lower case. */
  async #ask(key: string): Promise<string> {
    const arrived = String(await this.call(['eval', 'return KEYS[1]', '1', key]));
    this.known = arrived.endsWith(key) ? arrived.slice(0, -key.length) : '';
    return this.known;
  }
}

/** The error for the script's reply that a command's key lacks the prefix. */
export function missingPrefix([, prefix = '', key = '', isGuess]: string[]): Error {
  const short = key.startsWith(prefix) ? key.slice(prefix.length) : key;
  const message =
    `the Redis driver adds the prefix ${describe(prefix)} to keys but not to commands, so ` +
    `nothing was run; give the full key in commands, such as ${describe(prefix + short)}, and ` +
    `the key without the prefix in keys, such as ${describe(short)}`;
  const doubt = `; if ${describe(key)} is no key, check the command and allow +command|getkeys`;
  return badRequest('commands', isGuess === '1' ? message + doubt : message);
}
