/**
 * Connects each lock library as an application would, behind one interface. Only the library that
 * is asked for is loaded.
 */
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import type { connect } from '../../src/client/index.js';
import type { LoadCredentials } from '../cluster/secured.js';

/** Holdfast's default, which the other libraries must be given. */
const TTL_MS = 30_000;
const MS_PER_S = 1_000;

interface HoldfastChoice {
  readonly name: 'holdfast';
  readonly file: string;
  readonly isWithLock: boolean;
  readonly credentials?: LoadCredentials | undefined;
}

export type LibraryChoice = HoldfastChoice | { readonly name: 'redlock' | 'etcd3' };

interface Held {
  release(): Promise<unknown>;
}

export interface Library {
  acquire(name: string): Promise<Held>;
  /** If present, it is measured instead of acquire and release. */
  readonly withLock?: (name: string, work: () => void) => Promise<unknown>;
  /** May return a promise. */
  close(): unknown;
}

// Redlock's package hides its types from ES modules, so the parts in use are declared here.
const require = createRequire(import.meta.url);

interface Redis {
  quit(): Promise<unknown>;
}
type RedisClass = new (endpoint: string, options: object) => Redis;
type RedlockClass = new (
  clients: readonly Redis[],
) => { acquire(names: string[], ttlMs: number): Promise<Held> };
type Etcd3Class = new (options: {
  hosts: string[];
}) => { lock(name: string): { ttl(seconds: number): { acquire(): Promise<Held> } }; close(): void };

async function holdfast(choice: HoldfastChoice, endpoints: string[]): Promise<Library> {
  const { file, isWithLock, credentials } = choice;
  const built = (await import(pathToFileURL(file).href)) as { connect: typeof connect };
  const secured = credentials && { tls: { ca: credentials.ca }, authToken: credentials.token };
  const client = await built.connect({ endpoints, ...secured });
  const library: Library = { acquire: (name) => client.acquire(name), close: () => client.close() };
  if (!isWithLock) return library;
  return { ...library, withLock: (name, work) => client.withLock(name, work) };
}

/** Auto-pipelining is not ioredis's default; it is on because it favours Redlock. */
function redlock(endpoints: readonly string[]): Library {
  const IoRedis = require('ioredis').default as RedisClass;
  const Redlock = require('redlock').default as RedlockClass;
  const clients = endpoints.map((at) => new IoRedis(at, { enableAutoPipelining: true }));
  const locks = new Redlock(clients);
  return {
    acquire: (name) => locks.acquire([name], TTL_MS),
    close: () => Promise.all(clients.map((client) => client.quit())),
  };
}

function etcd3(endpoints: readonly string[]): Library {
  const Etcd3 = require('etcd3').Etcd3 as Etcd3Class;
  const client = new Etcd3({ hosts: endpoints.map((endpoint) => `http://${endpoint}`) });
  const ttlS = TTL_MS / MS_PER_S;
  return { acquire: (name) => client.lock(name).ttl(ttlS).acquire(), close: () => client.close() };
}

export async function openLibrary(choice: LibraryChoice, endpoints: string[]): Promise<Library> {
  if (choice.name === 'holdfast') return holdfast(choice, endpoints);
  return choice.name === 'redlock' ? redlock(endpoints) : etcd3(endpoints);
}
