/**
 * Tells Redis commands that write from those that only read. Common reads are known here, so they
 * cost no round trip and no permission. Redis is asked about any other, such as a module's.
 */
import { badRequest } from '../../client/errors.js';
import { isReply, messageOf, type RedisCall } from './redis-call.js';

const READS: ReadonlySet<string> = new Set(
  `bitcount bitfield_ro bitpos dbsize dump exists expiretime geodist geohash geopos georadius_ro
  georadiusbymember_ro geosearch get getbit getrange hexists hget hgetall hkeys hlen hmget
  hrandfield hscan hstrlen hvals keys lcs lindex llen lpos lrange mget pexpiretime pfcount ping
  pttl randomkey scan scard sdiff sinter sintercard sismember smembers smismember sort_ro
  srandmember sscan strlen substr sunion time touch ttl type xinfo xlen xpending xrange xread
  xrevrange zcard zcount zdiff zinter zintercard zlexcount zmscore zrandmember zrange zrangebylex
  zrangebyscore zrank zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore
  zunion`.split(/\s+/),
);

/** Redis flags these as writes, but they write only with one of these options after the key. */
const WRITING_OPTIONS: ReadonlyMap<string, readonly string[]> = new Map([
  ['sort', ['store']],
  ['georadius', ['store', 'storedist']],
  ['georadiusbymember', ['store', 'storedist']],
  ['bitfield', ['set', 'incrby']],
]);

/** Positions in a command's entry of COMMAND INFO. Subcommands are listed from Redis 7 on. */
const NAME = 0;
const FLAGS = 2;
const SUBCOMMANDS = 9;

/** True if all commands are common reads. */
export function areKnownReads(commands: readonly (readonly string[])[]): boolean {
  return commands.every((command) => READS.has(lowerCase(command[0])));
}

export class WritingCommands {
  /** Entries of COMMAND INFO by name. Only commands that exist are kept. */
  readonly #entries = new Map<string, unknown[]>();

  constructor(private readonly call: RedisCall) {}

  /** The name of the first command that writes, or null. Throws BAD_REQUEST if it cannot tell. */
  async find(commands: readonly (readonly string[])[]): Promise<string | null> {
    for (const command of commands) {
      const name = lowerCase(command[0]);
      if (!READS.has(name) && (await this.#writes(name, command))) return name.toUpperCase();
    }
    return null;
  }

  async #writes(name: string, command: readonly string[]): Promise<boolean> {
    const options = WRITING_OPTIONS.get(name);
    if (options !== undefined) {
      return command.slice(2).some((arg) => options.includes(lowerCase(arg)));
    }
    const entry = this.#entries.get(name) ?? (await this.#ask(name));
    const fullName = `${name}|${lowerCase(command[1])}`;
    const subcommands = listOf(entry[SUBCOMMANDS]).map(listOf);
    const subcommand = subcommands.find((each) => lowerCase(each[NAME]) === fullName);
    return listOf((subcommand ?? entry)[FLAGS]).some((flag) => lowerCase(flag) === 'write');
  }

  async #ask(name: string): Promise<unknown[]> {
    const unsure = (why: string): Error =>
      badRequest('commands', `cannot tell whether ${name.toUpperCase()} writes: ${why}`);
    const reply = await this.call(['COMMAND', 'INFO', name]).catch((error: unknown) => {
      throw isReply(error) ? unsure(`COMMAND INFO failed with ${messageOf(error)}`) : error;
    });
    const entry = listOf(listOf(reply)[0]);
    if (entry.length <= FLAGS) throw unsure('Redis does not know that command');
    this.#entries.set(name, entry);
    return entry;
  }
}

function lowerCase(value: unknown): string {
  return String(value).toLowerCase();
}

/** A driver that speaks RESP3 may give a Set. */
function listOf(value: unknown): unknown[] {
  return Array.isArray(value) || value instanceof Set ? [...value] : [];
}
