/**
 * `import { startCluster } from 'holdfast/testing'`: a real one-node cluster for a test suite.
 *
 * The node is `holdfast serve` in a child process, with free loopback ports and a temporary data
 * directory. It never outlives the process that started it.
 */
/// <reference lib="esnext.disposable" preserve="true" />
import { freePorts } from '../ops/local-cluster/free-ports.js';
import { LOCAL_SHARDS_MAX } from '../ops/local-cluster/layout.js';
import { setUpAdministrator } from '../ops/local-cluster/local-administrator.js';
import { joinLocalShards } from '../ops/local-cluster/local-shards.js';
import { NodeProcess } from './node-process.js';

export interface StartClusterOptions {
  /** Cluster settings by name, such as `{ leaseTtlMsLeast: 100 }` for leases shorter than 1 s. */
  readonly settings?: Readonly<Record<string, number>>;
  /** True: the node accepts only TLS, with a certificate from a CA of its own. */
  readonly tls?: boolean;
  /** True: the node requires credentials, and has the administrator `admin`. */
  readonly auth?: boolean;
  /** From 1 (default) to 10 one-node shards, `main`, `s1` and so on, with equal shares of names. */
  readonly shards?: number;
}

export interface TestCluster extends AsyncDisposable {
  /** For `connect({ endpoints })`; joined by commas, for HOLDFAST_ENDPOINTS. */
  readonly endpoints: string[];
  /** For `connect({ tls })`: the CA in PEM, or false. Its file is `certs/ca.crt` in `directory`. */
  readonly tls: { readonly ca: string } | false;
  /** For `connect({ authToken })`: the administrator's token; undefined without `auth`. */
  readonly authToken: string | undefined;
  /** Such as `http://127.0.0.1:20311`. */
  readonly httpUrl: string;
  /** The temporary directory with the node's data and its log, `node.log`. */
  readonly directory: string;
  /** Ends the node and deletes the directory. May be called more than once. */
  stop(): Promise<void>;
}

/** Another process can take a port between the search for it and the node's start. */
const PORT_ATTEMPTS_MAX = 5;

function isRecord(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The node itself checks names and ranges. */
function settingFlags(options: StartClusterOptions): string[] {
  if (!isRecord(options)) throw new TypeError('startCluster: options must be an object');
  const { settings = {}, tls = false, auth = false, shards = 1, ...others } = options;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) {
    throw new TypeError(
      `startCluster: there is no option ${unknown}; there are settings, tls, auth and shards`,
    );
  }
  if (typeof tls !== 'boolean') throw new TypeError('startCluster: tls must be true or false');
  if (typeof auth !== 'boolean') throw new TypeError('startCluster: auth must be true or false');
  if (!Number.isInteger(shards) || shards < 1 || shards > LOCAL_SHARDS_MAX) {
    throw new TypeError(
      `startCluster: shards must be a whole number from 1 to ${LOCAL_SHARDS_MAX}`,
    );
  }
  if (!isRecord(settings)) throw new TypeError('startCluster: settings must be an object');
  return Object.entries(settings).map(([name, value]) => `--setting=${name}=${value}`);
}

/**
 * Starts a cluster and resolves when it grants locks. Rejects with the node's own message when it
 * cannot start, and leaves nothing behind.
 *
 * @example
 * const cluster = await startCluster();
 * const client = await connect({ endpoints: cluster.endpoints });
 */
export async function startCluster(options: StartClusterOptions = {}): Promise<TestCluster> {
  const flags = settingFlags(options);
  for (let attempt = 1; ; attempt += 1) {
    const ports = (await freePorts(3 * (options.shards ?? 1))).map((n) => `127.0.0.1:${n}`);
    const nodes: NodeProcess[] = [];
    while (ports.length > 0) {
      const [client = '', http = '', peer = ''] = ports.splice(0, 3);
      nodes.push(new NodeProcess({ client, http, peer }, flags, options.tls === true, nodes[0]));
    }
    const stop = async (): Promise<void> => {
      await Promise.all(nodes.map((node) => node.stop()));
    };
    const {
      directory,
      tls,
      addresses: { client, http },
    } = nodes[0] as NodeProcess;
    const endpoints = [client];
    let authToken: string | undefined;
    try {
      for (const node of nodes) await node.ready();
      const places = nodes.map(({ addresses }) => ({
        at: [addresses.client],
        http: [addresses.http],
      }));
      if (nodes.length > 1) await joinLocalShards(places, 'startCluster', { tls });
      const plan = { endpoints, tls, actor: 'startCluster' };
      if (options.auth === true) authToken = (await setUpAdministrator(plan)) ?? undefined;
    } catch (error) {
      await stop();
      if (attempt < PORT_ATTEMPTS_MAX && String(error).includes('EADDRINUSE')) continue;
      throw error;
    }
    const httpUrl = `${tls ? 'https' : 'http'}://${http}`;
    return { endpoints, tls, authToken, httpUrl, directory, stop, [Symbol.asyncDispose]: stop };
  }
}
