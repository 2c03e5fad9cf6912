/**
 * Checks the connect options, assembles a client and waits for the cluster. A client that does not
 * reach the cluster within the deadline is closed again.
 */
import { hostname } from 'node:os';
import { CLIENT_NAME_BYTES_MAX } from '../limits.js';
import type { Dial } from '../wire/client/transport.js';
import { type Activity, reportTo } from './activity.js';
import { checkOptions, propertyOf, shown } from './arguments.js';
import { DRAIN_TIMEOUT_MS_MAX } from './bounds.js';
import { checkDeadline } from './call-options.js';
import { checkOneCluster } from './calls/endpoint-check.js';
import { Client } from './client.js';
import type { Credentials } from './connection/credential-options.js';
import { checkEndpoints } from './connection/endpoints.js';
import { dialWith } from './connection/tcp.js';
import { ClientContext } from './context.js';
import { badRequest } from './errors.js';
import { LeaseUsers } from './lease/releases.js';
import { markHandled } from './mark-handled.js';
import { checkLine } from './options.js';
import { bytesOfId } from './reads.js';
import { Deferred } from './results.js';
import { discover } from './shards/discovery.js';
import { ShardMapCache } from './shards/map-cache.js';
import { Router } from './shards/router.js';
import { type Clock, SystemClock } from './time/clock.js';
import { TimeLeft } from './time/time-left.js';
import { type TracerProvider, Tracing } from './tracing.js';
import { type Warn, warnProcess } from './warnings.js';

/** Options of connect(). */
export interface ConnectOptions extends Credentials {
  /**
   * Client addresses of some or all nodes, as `host:port`. The other nodes are discovered from
   * them. One string may hold several, separated by commas or white space. With shards, the
   * nodes may be those of any shards.
   */
  readonly endpoints: readonly string[] | string;
  /**
   * Reject nodes of any other cluster: 32 hexadecimal digits, as in `client.clusterId`. With
   * shards, the id of any of them. Default: the cluster of the first node that answers.
   */
  readonly clusterId?: string;
  /**
   * The name under which this process is shown as a holder or waiter, at most 64 bytes. Default:
   * the host name and the process id.
   */
  readonly clientName?: string;
  /** How long to try, from 1 to 60,000 ms. Default 10,000. */
  readonly deadlineMs?: number;
  /**
   * How long close() lets holders finish before it aborts their signals, from 0 (default) to
   * 86,400,000 ms. New acquires are refused meanwhile.
   */
  readonly drainTimeoutMs?: number;
  /**
   * `leader` (default): resolve when a leader was found. `node`: resolve when any node has
   * answered, which is enough for stale reads without a majority.
   */
  readonly needs?: 'leader' | 'node';
  /**
   * An OpenTelemetry provider that records a span for each request. Default: the global provider if
   * OTEL_EXPORTER_OTLP_ENDPOINT or OTEL_TRACES_EXPORTER enables traces, otherwise none.
   *
   * Spans have names such as `client acquire`, and the attributes `holdfast.operation`, `.lock`,
   * `.code`, `.node`, `.replay`, `.refusals` and `.outcome`. Background requests start their own
   * traces, and watches have none.
   */
  readonly tracerProvider?: TracerProvider;
  /** Is told of each acquire, release, loss and renewal, for metrics. Its errors are ignored. */
  readonly onActivity?: (activity: Activity) => void;
}

/** The clock and the network of a client. */
export interface ClientEnvironment {
  /** The default of `clientName`. Without it there is no process to name in the shared session. */
  readonly processName?: string;
  readonly clock: Clock;
  /** Default: TCP, with the credentials of the options. */
  readonly dial?: Dial;
  /** Shared by the clients of one process. Default: the client has its own. */
  readonly leaseUsers?: LeaseUsers;
  /** Gets the warnings of outages. Default: there are none. */
  readonly warn?: Warn;
}

/**
 * A program may reuse a request id on a new client while the old one still has a release pending.
 */
const PROCESS_LEASE_USERS = new LeaseUsers();

const CONNECT_OPTIONS: readonly (keyof ConnectOptions)[] = [
  'endpoints',
  'clusterId',
  'clientName',
  'deadlineMs',
  'drainTimeoutMs',
  'needs',
  'tracerProvider',
  'onActivity',
  'tls',
  'authToken',
  'allowPlainTextToken',
];

/** Empty is allowed. Throws BAD_REQUEST `client_name`. */
function clientNameOf(value: string | undefined, byDefault = 'holdfast-client'): string {
  if (value === '') return value;
  return checkLine('client_name', value ?? undefined, CLIENT_NAME_BYTES_MAX) ?? byDefault;
}

/** For example `billing-1 pid 7`. */
function processName(): string {
  const pid = ` pid ${process.pid}`;
  return (
    hostname()
      .replace(/[^ -~]/g, '?')
      .slice(0, CLIENT_NAME_BYTES_MAX - pid.length) + pid
  );
}

function drainTimeoutOf(value: number = 0): number {
  if (typeof value === 'number' && value >= 0 && value <= DRAIN_TIMEOUT_MS_MAX) return value;
  const message = `drainTimeoutMs is ${shown(value)}, wanted 0 to ${DRAIN_TIMEOUT_MS_MAX}`;
  throw badRequest('drain_timeout_ms', message);
}

function needsOf(value: ConnectOptions['needs']): 'leader' | 'node' {
  if (value === undefined || value === 'leader' || value === 'node') return value ?? 'leader';
  throw badRequest(
    'needs',
    `needs is ${typeof value === 'string' ? value : shown(value)}, wanted 'leader' or 'node'`,
  );
}

/** True when OpenTelemetry's environment variables enable traces. */
export function asksForTraces(environment: Readonly<Record<string, string | undefined>>): boolean {
  if (environment['OTEL_SDK_DISABLED']?.toLowerCase() === 'true') return false;
  const exporter = environment['OTEL_TRACES_EXPORTER']?.trim().toLowerCase() ?? '';
  if (exporter !== '') return exporter !== 'none';
  const { OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: traces, OTEL_EXPORTER_OTLP_ENDPOINT: all } =
    environment;
  return Boolean(traces) || Boolean(all);
}

/** Returns undefined when tracing is off. */
function tracingOf(provider: TracerProvider | undefined): Tracing | undefined {
  if (provider === undefined && !asksForTraces(process.env)) return undefined;
  if (provider !== undefined && typeof propertyOf(provider, 'getTracer') !== 'function') {
    const message = 'tracerProvider is not an OpenTelemetry provider: it has no getTracer';
    throw badRequest('tracer_provider', message);
  }
  try {
    return new Tracing(provider);
  } catch (error) {
    throw badRequest('tracer_provider', `tracerProvider gives no tracer: ${String(error)}`);
  }
}

/** The clients of a process share one clock, and with it each reading of the uptime. */
const PROCESS_CLOCK = new SystemClock();

/**
 * Connects to a cluster and resolves when its leader was found, or any node (see `needs`). Rejects
 * with BAD_REQUEST `endpoints`, with NO_QUORUM if there was no leader within the deadline or TLS
 * failed with every node, and with UNAUTHENTICATED or UNSUPPORTED_VERSION if the nodes rejected the
 * client.
 *
 * @example
 * const client = await connect({ endpoints: ['127.0.0.1:7401', '127.0.0.1:7402'] });
 */
export function connect(options: ConnectOptions): Promise<Client> {
  return markHandled(
    connectWith(options, {
      clock: PROCESS_CLOCK,
      leaseUsers: PROCESS_LEASE_USERS,
      processName: processName(),
      warn: warnProcess,
    }),
  );
}

/** connect() with a given clock and network, for tests and drills. */
export async function connectWith(
  given: ConnectOptions,
  environment: ClientEnvironment,
): Promise<Client> {
  const options = checkOptions('connect', given, CONNECT_OPTIONS);
  const endpoints = checkEndpoints(options.endpoints);
  const { clusterId } = options;
  if (clusterId !== undefined) bytesOfId('clusterId', clusterId);
  const clientName = clientNameOf(options.clientName, environment.processName);
  const sessionLabel = (environment.processName && clientName) || undefined;
  const needs = needsOf(options.needs);
  const deadlineMs = checkDeadline(options.deadlineMs);
  const drainTimeoutMs = drainTimeoutOf(options.drainTimeoutMs);
  const authToken = options.authToken ?? (process.env['HOLDFAST_AUTH_TOKEN'] || undefined);
  const dial = environment.dial ?? dialWith({ ...options, authToken });
  const tracing = tracingOf(options.tracerProvider);
  const context = new ClientContext(environment.clock, undefined, environment.warn);
  context.report = reportTo(options.onActivity, context.counters);
  const metShard = new Deferred<boolean>();
  const first = { endpoints, clusterId, onShard: () => metShard.resolve(true) };
  const { leaseUsers } = environment;
  const router = new Router(
    new ShardMapCache({ context, dial, clientName, sessionLabel, tracing, leaseUsers }, first),
  );
  router.mapCache.drainTimeoutMs = drainTimeoutMs;
  const client = new Client(router);
  try {
    const timeLeft = new TimeLeft(environment.clock, deadlineMs);
    const { leader } = router.home;
    const reaching = leader.reach(deadlineMs, needs === 'node');
    if (
      (await Promise.race([metShard.promise, reaching])) &&
      (await discover(router.mapCache, first, timeLeft))
    ) {
      if (needs === 'leader') await router.any((shard) => shard.leader.reach(timeLeft.ms, false));
      return client;
    }
    await reaching;
    if (leader.addresses.isShard) await router.refresh(timeLeft);
    else if (clusterId === undefined) await checkOneCluster(context, leader, timeLeft.ms);
    return client;
  } catch (error) {
    await client.close();
    throw error;
  }
}
