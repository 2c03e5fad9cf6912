/** Runs `guard.lua`, whose header defines the arguments and replies. */

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { decimalOf } from '../../collections/decimal.js';
import { describe } from '../arguments.js';
import type { Fence } from '../fence.js';
import type { CallId } from './call-ids.js';
import { messageOf, type RedisCall, type RedisWrite } from './redis-call.js';

export interface ScriptCall {
  /** The key of the mark. */
  readonly mark: string;
  readonly fence: Required<Fence>;
  readonly batch: RedisWrite;
  /** Null for a call that may be repeated. */
  readonly callId: CallId | null;
  /** The least mark that Redis must have, or 0. */
  readonly floor: number;
  readonly checksEviction: boolean;
  /** The driver's key prefix. */
  readonly prefix: string;
}

/** An error reply of the script itself. `mark` is NaN if it names none. */
export interface ScriptRefusal {
  readonly code: string;
  readonly text: string;
  readonly mark: number;
}

const REFUSAL = /^(STALE_TOKEN|LOST_MARK|UNKNOWN_OUTCOME|BAD_REQUEST) (the mark is (\d+)|.*)/;

export function refusalIn(error: unknown): ScriptRefusal | null {
  const [, code, text = '', mark] = REFUSAL.exec(messageOf(error)) ?? [];
  return code === undefined ? null : { code, text, mark: Number(mark) };
}

export class GuardScript {
  readonly #text = readFileSync(new URL('./guard.lua', import.meta.url), 'utf8');
  readonly #digest = createHash('sha1').update(this.#text).digest('hex');

  constructor(private readonly call: RedisCall) {}

  run(call: ScriptCall): Promise<unknown[]> {
    const { mark, fence, batch, callId } = call;
    const args = ['EVALSHA', this.#digest, `${batch.keys.length + 1}`, mark];
    for (const key of batch.keys) args.push(key);
    args.push(decimalOf(fence.token), fence.kind, `${batch.commands.length}`);
    for (const command of batch.commands) {
      args.push(`${command.length}`);
      for (const word of command) args.push(word);
    }
    args.push(callId?.id ?? '', callId?.timeUs ?? '', `${call.floor}`);
    if (call.checksEviction) args.push(call.prefix, 'check');
    else if (call.prefix !== '') args.push(call.prefix);
    return this.#evaluate(args);
  }

  raise(mark: string, token: number): Promise<unknown[]> {
    return this.#evaluate(['EVALSHA', this.#digest, '1', mark, String(token), 'barrier', '0']);
  }

  async #evaluate(args: string[]): Promise<unknown[]> {
    let reply: unknown;
    try {
      reply = await this.call(args);
    } catch (error) {
      if (!/^NOSCRIPT/.test(messageOf(error))) throw error;
      reply = await this.call(['EVAL', this.#text, ...args.slice(2)]);
    }
    if (Array.isArray(reply)) return reply;
    throw new Error(`the call returned ${describe(reply)} instead of the script's reply`);
  }
}
