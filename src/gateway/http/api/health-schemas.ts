/** The JSON Schemas of the cluster's health and traffic. */
import { MEMBER_STATES, WARNING_SEVERITIES } from '../../health/health-json.js';
import { COUNT, FLAG, ID, listOf, nullable, object, openEnum, TEXT, TIME } from './json-schema.js';

const MEMBER = object({
  node_id: COUNT,
  address: TEXT,
  peer_address: TEXT,
  voter: FLAG,
  zone: nullable(TEXT),
  state: {
    ...openEnum(MEMBER_STATES),
    description: 'down: it does not answer this node; cut_off: it does not hear the leader',
  },
  role: nullable(TEXT),
  version: { ...nullable(TEXT), description: 'null if it has not reported one' },
  feature_level: { ...COUNT, description: 'the highest that it supports; 0 if unknown' },
  applied_index: nullable(COUNT),
  lag_entries: { ...nullable(COUNT), description: 'committed entries that it has not applied' },
  disk_free_bytes: nullable(COUNT),
  disk_low: FLAG,
  connections: nullable(COUNT),
  state_bytes: { ...nullable(COUNT), description: 'the estimated size of the lock state' },
  state_bytes_max: { ...nullable(COUNT), description: 'at this size new leases get LIMIT' },
  tls: { ...nullable(TEXT), description: 'off, optional or required; null if unknown' },
  certificate_expires: { ...nullable(TEXT), description: 'of its own certificate, in ISO 8601' },
  certificate_expired: { ...FLAG, description: 'true also if a CA of its chain has expired' },
});

const WARNING = object({
  code: openEnum(Object.keys(WARNING_SEVERITIES)),
  severity: openEnum(['critical', 'warning']),
  message: TEXT,
});

export const HEALTH = object({
  node: COUNT,
  cluster_id: ID,
  leader_id: { ...nullable(COUNT), description: 'null while no leader serves' },
  members_up: COUNT,
  members: listOf(MEMBER),
  warnings: listOf(WARNING),
  grace_ms_left: { ...COUNT, description: 'after a restore: time until locks are granted' },
  term: COUNT,
  revision: COUNT,
  cluster_time: TIME,
  feature_level: COUNT,
  leases: COUNT,
  waits: COUNT,
  sessions: COUNT,
});

const LATENCIES = {
  ...object({ bounds_ms: listOf({ type: 'number' }), writes: listOf(COUNT), disk: listOf(COUNT) }),
  description: 'counts per bucket; the last bucket is above every bound',
};

export const TRAFFIC = object({
  node: COUNT,
  uptime_ms: { ...COUNT, description: 'of the responding node, when it asked the members' },
  leases: COUNT,
  waits: COUNT,
  members: {
    ...listOf(
      object({
        node_id: COUNT,
        writes: COUNT,
        reads: COUNT,
        refusals: COUNT,
        latencies: nullable(LATENCIES),
      }),
    ),
    description: 'those that answered, with their counts since they started',
  },
});
