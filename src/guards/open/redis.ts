/**
 * Opens the Redis guard of a `holdfast guard` command. The address may be any node of a Redis
 * Cluster: the connection follows MOVED and ASK to the node that has the mark.
 * The credentials and the TLS setting of the address are used for every node.
 */
import { randomUUID } from 'node:crypto';
import { createClient, RedisClient } from '@redis/client';
import { badRequest } from '../../client/errors.js';
import { TIMEOUT_MS_MAX } from '../arguments.js';
import { messageOf } from '../redis/redis-call.js';
import { RedisGuard } from '../redis/redis-guard.js';
import type { OpenGuard } from './opened.js';

const PORT_DEFAULT = 6379;
const REDIRECTS_MAX = 8;
/** An empty host means that of the node that answered. */
const REDIRECT = /^(MOVED|ASK) \d+ \[?(.*?)\]?:(\d+)$/;

type Settings = ReturnType<typeof RedisClient.parseURL>;
/** A server: a host and port, or a Unix socket. */
type Target = { readonly host?: string; readonly port?: number; readonly path?: string };

interface Connection {
  send(args: string[]): Promise<unknown>;
  destroy(): void;
}

function settingsOf(address: string): Settings {
  if (!/^(rediss?|unix):\/\/./i.test(address)) {
    throw badRequest('redis', 'give the server as redis://HOST:PORT/DATABASE or rediss://…');
  }
  const settings = RedisClient.parseURL(address);
  // Other drivers read the database from the query. Ignoring it would raise a mark in database 0.
  const database = /[?&]db=([^&#]*)/.exec(address)?.[1];
  if (database === undefined) return settings;
  if (!/^\d+$/.test(database) || Number(database) !== (settings.database ?? Number(database))) {
    throw badRequest('redis', 'the URL must name one database, by its number');
  }
  return { ...settings, database: Number(database) };
}

function connect(settings: Settings, target: Target): Connection {
  // client.destroy() does not reach a socket that is still connecting; this signal does.
  const closed = new AbortController();
  const own = { signal: closed.signal, reconnectStrategy: false, connectTimeout: 0 };
  // The command's deadline ends every wait, so the driver's own timeouts are off.
  const client = createClient({
    ...settings,
    socket: { ...settings.socket, ...target, ...own },
    commandOptions: { timeout: 0 },
    maintNotifications: 'disabled',
  } as Settings);
  client.on('error', () => undefined); // the pending call rejects with the error
  const connected = client.connect();
  return {
    send: async (args) => (await connected).sendCommand(args),
    destroy: () => {
      if (client.isOpen) client.destroy();
      closed.abort();
    },
  };
}

function nameOf({ host, port = PORT_DEFAULT, path }: Target): string {
  return path ?? `${host}:${port}`;
}

/** Sends one command at a time, to the node that the last redirect named. */
class Router {
  target: Target;
  readonly #connections = new Map<string, Connection>();
  #isClosed = false;

  constructor(private readonly settings: Settings) {
    this.target = settings.socket as Target;
  }

  async call(args: string[]): Promise<unknown> {
    let isAsking = false;
    for (let redirects = 0; ; redirects += 1) {
      const connection = this.#connection();
      try {
        // A node that is importing a slot serves it only directly after ASKING.
        if (isAsking) await connection.send(['ASKING']);
        return await connection.send(args);
      } catch (error) {
        const [, kind, host, port] = REDIRECT.exec(messageOf(error)) ?? [];
        if (kind === undefined || redirects === REDIRECTS_MAX) throw error;
        this.target = { host: host || (this.target.host ?? ''), port: Number(port) };
        isAsking = kind === 'ASK';
      }
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections.values()) connection.destroy();
  }

  #connection(): Connection {
    if (this.#isClosed) throw new Error('the connection was closed');
    const name = nameOf(this.target);
    const connection = this.#connections.get(name) ?? connect(this.settings, this.target);
    this.#connections.set(name, connection);
    return connection;
  }
}

/** Runs the script and every command that it uses on a temporary mark, which is then deleted. */
async function probe(guard: RedisGuard, router: Router): Promise<void> {
  const lock = `holdfast/probe/${randomUUID()}`;
  await guard.read({ lock, token: 1 }, { keys: [], commands: [] });
  await router.call(['HINCRBY', guard.keyOf(lock), 'refused', '1']);
  await router.call(['HDEL', guard.keyOf(lock), 'token', 'refused']);
}

export function openRedis(address: string, prefix: string | undefined): OpenGuard {
  const settings = settingsOf(address);
  const router = new Router(settings);
  const options = { requestMsMax: TIMEOUT_MS_MAX, ...(prefix === undefined ? {} : { prefix }) };
  const guard = new RedisGuard((args) => router.call(args), options);
  return {
    guard,
    locate: (lock) =>
      `key ${guard.keyOf(lock)} in database ${settings.database ?? 0} at ${nameOf(router.target)}`,
    migrate: () => probe(guard, router),
    weaknesses: () => guard.weaknesses(),
    close: () => router.close(),
  };
}
