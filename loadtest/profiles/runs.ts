/** The profiles that run on one cluster, of which each has exclusive use. */
import type { Runner } from './run.js';
import { runClient } from './run-client.js';
import { runClosed, warmed } from './run-closed.js';
import { runConnections } from './run-connections.js';
import { runFailover } from './run-failover.js';
import { runHot } from './run-hot.js';
import { runHttp } from './run-http.js';
import { runMixed } from './run-mixed.js';
import { runNodeCpu } from './run-node-cpu.js';
import { runOpen } from './run-open.js';
import { runSnapshot } from './run-snapshot.js';

export const RUNNERS: Readonly<Record<string, Runner>> = {
  headline: runClosed,
  client: runClient,
  'node-cpu': runNodeCpu,
  connections: runConnections,
  'open-loop': runOpen,
  interview: runMixed,
  hot: warmed(runHot),
  failover: runFailover,
  snapshot: runSnapshot,
  http: runHttp,
};
