/** The profiles that run on one cluster, of which each has exclusive use. */
import type { Runner } from './run.js';
import { runClient, runFleet } from './run-client.js';
import { runClosed, warmed } from './run-closed.js';
import { runConnections } from './run-connections.js';
import { runHot, runZipf } from './run-contended.js';
import { runExpiry } from './run-expiry.js';
import { runFailover } from './run-failover.js';
import { runFanOut } from './run-fan-out.js';
import { runHttp } from './run-http.js';
import { runIdle } from './run-idle.js';
import { runBurst, runMixed } from './run-mixed.js';
import { runNodeCpu } from './run-node-cpu.js';
import { runOpen } from './run-open.js';
import { runSnapshot } from './run-snapshot.js';

export const RUNNERS: Readonly<Record<string, Runner>> = {
  headline: runClosed,
  client: runClient,
  'node-cpu': runNodeCpu,
  latency: warmed(runClosed),
  connections: runConnections,
  fleet: runFleet,
  idle: runIdle,
  'open-loop': runOpen,
  interview: runMixed,
  burst: runBurst,
  zipf: runZipf,
  hot: warmed(runHot),
  expiry: runExpiry,
  failover: runFailover,
  snapshot: runSnapshot,
  http: runHttp,
  'http-fleet': runHttp,
  'watch-fanout': runFanOut,
};
