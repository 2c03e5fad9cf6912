/**
 * The function through which the Redis guard calls a driver, and how Redis's error replies are
 * distinguished from connection errors. After a connection error, the command may or may not have
 * been executed.
 */
import { within } from '../deadline.js';

/**
 * Sends one command and returns its reply.
 * With @redis/client: `(args) => client.sendCommand(args)`.
 * With ioredis: `([name, ...args]) => redis.call(name, args)`.
 * Neither driver puts its `keyPrefix` into a guard's commands, so write the full keys there.
 */
export type RedisCall = (args: string[]) => Promise<unknown>;

/** The commands to run if the token is accepted, and the keys that they touch. */
export interface RedisWrite {
  readonly keys: readonly string[];
  readonly commands: readonly (readonly string[])[];
}

/** Wraps `call` so that it rejects after `timeoutMs`. Drivers wait for a reply without a limit. */
export function withTimeout(call: RedisCall, timeoutMs: number): RedisCall {
  const silence = (): Error => new Error(`no reply in ${timeoutMs} ms`);
  return (args) => within(timeoutMs, call(args), silence);
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** True for an error reply from Redis, such as `WRONGTYPE …`; false for a connection error. */
export function isReply(error: unknown): boolean {
  return (
    /^[A-Z]{2,}( |$)/.test(messageOf(error)) && !/^(ECONN|EPIPE|ETIMED)/.test(messageOf(error))
  );
}
