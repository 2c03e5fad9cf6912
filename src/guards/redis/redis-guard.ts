/**
 * Checks fencing tokens in Redis: one script compares the token and executes the commands.
 *
 * The guard imports no driver; it takes a function that sends one command. A lock's mark is a hash
 * without a TTL, whose key is the prefix followed by the lock's name.
 */

import { brand } from '../../client/brand.js';
import { badRequest } from '../../client/errors.js';
import { checkName } from '../../client/options.js';
import { AcceptedTokens, lostMark } from '../accepted-tokens.js';
import {
  checkFunction,
  checkObject,
  checkString,
  checkTimeout,
  describe,
  wrongArgument,
} from '../arguments.js';
import { checkFence, checkMayWrite, type Fence, type Mark, markOf, mayWrite } from '../fence.js';
import type { Guard } from '../guard.js';
import { StaleTokenError, unknownWrite } from '../stale-token.js';
import { type GuardObserver, Tally } from '../tally.js';
import { beginCall, endCall } from './call-ids.js';
import { DriverPrefix, missingPrefix } from './driver-prefix.js';
import { isReply, type RedisCall, type RedisWrite, withTimeout } from './redis-call.js';
import { GuardScript, refusalIn } from './script.js';
import { findWeaknesses } from './weaknesses.js';
import { areKnownReads, WritingCommands } from './writing-commands.js';

export interface RedisGuardOptions {
  readonly observer?: GuardObserver;
  /**
   * The key prefix of marks. In a Redis Cluster, include a hash tag that the commands' keys share,
   * such as `{orders}:mark:`. Default `holdfast:mark:`.
   */
  readonly prefix?: string;
  /** How long to wait for each reply, before the call fails with UNKNOWN_OUTCOME. Default 10 s. */
  readonly requestMsMax?: number;
}

const RESOURCE = 'redis';
const PREFIX_DEFAULT = 'holdfast:mark:';
/** Lua's `unpack` fails above this, and would do so after earlier commands were carried out. */
const COMMAND_ARGS_MAX = 7_999;
/** The script's verdict on a command whose key lacks the driver's prefix. */
const LACKS_PREFIX = -1;
const REQUEST_MS_DEFAULT = 10_000;
/** The eviction policy can change while a program runs, as by a failover. */
const EVICTION_CHECK_MS = 1_000;

/**
 * Guards commands in Redis. It asks its driver for a key prefix once, so use it with one driver.
 *
 * Integers above 2^53 are returned as strings. BITFIELD gives the error INEXACT for them, after all
 * commands have run. For binary values, ask the driver for Buffers, as with ioredis's `callBuffer`.
 *
 * @example
 * // Redis Cluster and Sentinel, with node-redis
 * const prefix = '{orders}:mark:';
 * new RedisGuard((args) => cluster.sendCommand('{orders}', false, args), { prefix });
 * new RedisGuard((args) => sentinel.sendCommand(false, args));
 */
export class RedisGuard implements Guard {
  readonly tally: Tally;
  readonly #call: RedisCall;
  readonly #prefix: string;
  readonly #writing: WritingCommands;
  readonly #driverPrefix: DriverPrefix;
  readonly #script: GuardScript;
  readonly #accepted = new AcceptedTokens();
  #nextEvictionCheckMs = 0;

  constructor(call: RedisCall, options: RedisGuardOptions = {}) {
    checkFunction('call', call);
    checkObject('options', options);
    const timeoutMs = checkTimeout('requestMsMax', options.requestMsMax ?? REQUEST_MS_DEFAULT);
    this.#call = withTimeout(call, timeoutMs);
    this.#script = new GuardScript(this.#call);
    this.#driverPrefix = new DriverPrefix(this.#call);
    this.#writing = new WritingCommands(this.#call);
    this.#prefix = checkString('prefix', options.prefix ?? PREFIX_DEFAULT);
    this.tally = new Tally(RESOURCE, options.observer);
  }

  /**
   * Executes the commands atomically with the check, and returns their replies. As in any Redis
   * script, a failing command does not undo the earlier ones. Rejects with:
   * - StaleTokenError: nothing was executed.
   * - UNKNOWN_OUTCOME: the reply was lost. The commands have run once, or not at all.
   * - CONFLICT: Redis has lost the mark since it accepted this token. Acquire the lock anew.
   * - BAD_REQUEST: a command has more than 7,999 elements, it writes and the fence is shared, its
   *   key lacks the prefix that the driver puts before `keys`, or Redis may evict any key.
   *
   * @example
   * await guard.write(fenceOf(lease), { keys: ['cursor'], commands: [['SET', 'cursor', '700']] });
   */
  async write(fence: Fence, write: RedisWrite): Promise<unknown[]> {
    const checked = checkFence(fence);
    const batch = checkWrite(write);
    if (!mayWrite(checked.kind)) {
      const writing = await this.#writing.find(batch.commands);
      if (writing !== null) checkMayWrite(checked, writing);
    }
    const onlyReads = !mayWrite(checked.kind) || areKnownReads(batch.commands);
    return await this.#execute(checked, batch, onlyReads);
  }

  /**
   * Executes commands that only read, atomically with the check, and returns their replies. Older
   * writers are refused from then on. Rejects as `write` does, and with BAD_REQUEST for a command
   * that writes, whatever the fence.
   *
   * @example
   * const [cursor] = await guard.read(fence, { keys: ['cursor'], commands: [['GET', 'cursor']] });
   */
  async read(fence: Fence, read: RedisWrite): Promise<unknown[]> {
    const checked = checkFence(fence);
    const batch = checkWrite(read);
    const writing = await this.#writing.find(batch.commands);
    if (writing === null) return this.#execute(checked, batch, true);
    throw badRequest('commands', `${writing} writes: pass it to write(), with an exclusive fence`);
  }

  async #execute(
    fence: Required<Fence>,
    batch: RedisWrite,
    mayRepeat: boolean,
  ): Promise<unknown[]> {
    const callId = mayRepeat ? null : beginCall(fence.lock);
    const floor = this.#accepted.floorOf(fence);
    const startedMs = performance.now();
    const checksEviction = startedMs >= this.#nextEvictionCheckMs;
    let reply: unknown[];
    try {
      const mark = this.#prefix + fence.lock;
      let prefix = batch.commands.length > 0 ? this.#driverPrefix.known : '';
      prefix ??= await this.#driverPrefix.find(mark);
      reply = await this.#script.run({ mark, fence, batch, callId, floor, checksEviction, prefix });
    } catch (error) {
      throw this.#failure(fence, floor, error);
    } finally {
      if (callId !== null) endCall(fence.lock, callId);
    }
    if (Number(reply[0]) === LACKS_PREFIX) throw missingPrefix(reply.map(String));
    if (checksEviction) this.#nextEvictionCheckMs = startedMs + EVICTION_CHECK_MS;
    this.#accepted.remember(fence);
    this.tally.onAccepted(fence, Number(reply[1]));
    return reply.slice(3);
  }

  /** The error for a call that has failed. A command's own error reply stays as it is. */
  #failure(fence: Required<Fence>, floor: number, error: unknown): unknown {
    const refusal = refusalIn(error);
    if (refusal?.code === 'STALE_TOKEN') {
      this.tally.onRefused(fence, refusal.mark);
      return new StaleTokenError(RESOURCE, fence, refusal.mark);
    }
    if (refusal?.code === 'LOST_MARK') return lostMark(RESOURCE, fence, floor, refusal.mark);
    if (refusal?.code === 'BAD_REQUEST') return badRequest('store', refusal.text);
    if (refusal === null && isReply(error)) return error;
    this.tally.onUnknown(fence);
    return unknownWrite(RESOURCE, fence, error);
  }

  async raise(lock: string, token: number): Promise<Mark> {
    const fence = checkFence({ lock, token });
    await this.#script.raise(this.keyOf(lock), token).catch((error: unknown) => {
      throw this.#failure(fence, 0, error);
    });
    const mark = await this.mark(lock);
    this.tally.onRaised(fence, mark.token);
    return mark;
  }

  async mark(lock: string): Promise<Mark> {
    const reply = await this.#call(['HMGET', this.keyOf(lock), 'token', 'refused', 'shared_token']);
    const [token, refused, shared] = reply as (string | null)[];
    const marks = { token: Number(token ?? 0), sharedToken: Number(shared ?? 0) };
    return markOf(lock, marks, Number(refused ?? 0));
  }

  /** The key of the hash that holds the mark of a lock. */
  keyOf(lock: string): string {
    return this.#prefix + checkName(lock);
  }

  /**
   * The settings of this Redis that could lose a mark, and those that it does not let the guard
   * read, one sentence each. A lost mark lets a stale token in.
   */
  weaknesses(): Promise<string[]> {
    return findWeaknesses(this.#call);
  }
}
brand(RedisGuard, 'RedisGuard');

/** Keys or one command's arguments. Numbers and Buffers are accepted, as by the drivers. */
function checkArgs(name: string, args: readonly string[]): string[] {
  if (!Array.isArray(args)) throw wrongArgument(name, args, 'an array of strings');
  const checked: string[] = [];
  for (const arg of args as readonly unknown[]) {
    if (typeof arg === 'string' || Buffer.isBuffer(arg)) checked.push(arg as string);
    else if (Number.isFinite(arg)) checked.push(String(arg));
    else throw badRequest(name, `${name} contains ${describe(arg)}, wanted strings`);
  }
  return checked;
}

function checkWrite(write: RedisWrite): RedisWrite {
  checkObject('write', write);
  const { keys, commands } = write;
  if (!Array.isArray(commands)) throw wrongArgument('commands', commands, 'an array of commands');
  const checked = [...commands].map((command) => checkArgs('commands', command));
  for (const { length } of checked) {
    if (length >= 1 && length <= COMMAND_ARGS_MAX) continue;
    const message = `a command has ${length} words, wanted 1 to ${COMMAND_ARGS_MAX}`;
    throw badRequest('commands', length === 0 ? message : `${message}: split it into several`);
  }
  return { keys: checkArgs('keys', keys), commands: checked };
}
