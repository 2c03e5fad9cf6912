/**
 * The function through which the Redis guard calls a driver, and how Redis's error replies are
 * distinguished from connection errors. After a connection error, the command may or may not have
 * been executed.
 */

/**
 * Sends one command and returns its reply.
 * With @redis/client: `(args) => client.sendCommand(args)`.
 * With ioredis: `([name, ...args]) => redis.call(name, ...args)`.
 * It must not send a command again after a broken connection. So give ioredis the options
 * `autoResendUnfulfilledCommands: false` and `commandTimeout`.
 * Neither driver puts its `keyPrefix` into a guard's commands, so write the full keys there.
 */
export type RedisCall = (args: string[]) => Promise<unknown>;

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** True for an error reply from Redis, such as `WRONGTYPE …`; false for a connection error. */
export function isReply(error: unknown): boolean {
  return (
    /^[A-Z]{2,}( |$)/.test(messageOf(error)) && !/^(ECONN|EPIPE|ETIMED)/.test(messageOf(error))
  );
}
