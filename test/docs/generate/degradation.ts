/**
 * What a node does when each of its dependencies fails. The numbers come from the limits, and each
 * row names the file that implements the behaviour and the test that provokes it.
 */

import { FORWARD_SLACK_MS } from '../../../src/gateway/limits.js';
import {
  ELECTION_TICKS_MAX,
  LOG_FREE_BYTES_LOW,
  LOG_FREE_BYTES_MIN,
  LOG_FREE_BYTES_RECOVERED,
  TICK_MS,
} from '../../../src/limits.js';
import {
  PEER_BACKOFF_MS_MAX,
  PEER_PROBE_MS,
  PEER_PROBES_LOST_MAX,
  SNAPSHOT_ANSWER_MS_MAX,
} from '../../../src/net/limits.js';
import { LOW_TRANSFER_TICKS, WATCH_OUT_BYTES_MAX } from '../../../src/replica/limits.js';
import { SCRUB_BYTES_PER_SECOND, SCRUB_PAUSE_MS } from '../../../src/server/limits.js';
import { LOG_SILENCE_MS_MAX } from '../../../src/storage/limits.js';
import { HISTORY_SLICE_MS } from '../../../src/workers/limits.js';
import { table } from './markdown-table.js';

/** How the node behaves without the dependency. */
export type Mode = 'fail closed' | 'continue' | 'reject';

export interface DegradationRow {
  readonly dependency: string;
  readonly timeOut: string;
  readonly retry: string;
  /** When attempts stop and resume. */
  readonly circuit: string;
  readonly mode: Mode;
  readonly does: string;
  /** A metric of /metrics, or of `audit send --metrics`. */
  readonly metric: string;
  readonly code: string;
  readonly test: string;
}

const MIB = 1 << 20;

export const DEGRADATION: readonly DegradationRow[] = [
  {
    dependency: 'majority',
    timeOut: `${ELECTION_TICKS_MAX * TICK_MS} ms without answers: the leader steps down`,
    retry: 'clients retry by request id',
    circuit: 'closes at the next election',
    mode: 'fail closed',
    does: 'nothing is granted, renewed, released or expired; stale reads continue',
    metric: 'holdfast_leaderless_seconds_total',
    code: 'src/core/raft/election.ts',
    test: 'test/cluster/acceptance/lost-majority.test.ts',
  },
  {
    dependency: 'one peer',
    timeOut: `${PEER_PROBES_LOST_MAX} probes of ${PEER_PROBE_MS} ms`,
    retry: `redialled indefinitely, at most ${PEER_BACKOFF_MS_MAX} ms apart`,
    circuit: 'none',
    mode: 'continue',
    does: 'the others commit; the peer later gets the missed entries or a snapshot',
    metric: 'holdfast_match_index',
    code: 'src/net/peers/peer-dialer.ts',
    test: 'test/unit/net/peers.test.ts',
  },
  {
    dependency: 'log disk',
    timeOut: `${LOG_SILENCE_MS_MAX / 1_000} s of silence`,
    retry: 'none: the first failed write or sync ends the node',
    circuit: 'the next start verifies the whole log',
    mode: 'fail closed',
    does: 'the node kills itself; another is elected',
    metric: 'holdfast_log_append_duration_seconds',
    code: 'src/storage/log/watchdog.ts',
    test: 'test/integration/cluster/acceptance/slow-disk.test.ts',
  },
  {
    dependency: 'free space on one disk',
    timeOut: `below ${LOG_FREE_BYTES_LOW / MIB} MiB beside the ballast`,
    retry: `a leader tries a transfer every ${(LOW_TRANSFER_TICKS * TICK_MS) / 1_000} s`,
    circuit: `open until there are ${LOG_FREE_BYTES_RECOVERED / MIB} MiB beside the ballast`,
    mode: 'continue',
    does: 'deletes its ballast, takes a snapshot, drops history, transfers leadership',
    metric: 'holdfast_disk_low',
    code: 'src/server/disk/disk-space.ts',
    test: 'test/integration/cluster/acceptance/low-disk.test.ts',
  },
  {
    dependency: 'free space on a majority of disks',
    timeOut: 'no majority of voters is reachable and has free space',
    retry: 'clients retry after 1 s',
    circuit: 'closes when space returns',
    mode: 'reject',
    does: 'new locks and sessions get NO_SPACE; renewals, releases and cancels pass',
    metric: 'holdfast_disks_short',
    code: 'src/replica/write/low-disk.ts',
    test: 'test/unit/replica/low-disk.test.ts',
  },
  {
    dependency: 'a full disk',
    timeOut: `below ${LOG_FREE_BYTES_MIN / MIB} MiB, with the ballast deleted`,
    retry: 'none',
    circuit: 'none; restart the node after freeing space',
    mode: 'fail closed',
    does: 'the node exits before a write can fail',
    metric: 'holdfast_disk_free_bytes',
    code: 'src/storage/log/space-guard.ts',
    test: 'test/unit/storage/log/log-crash.test.ts',
  },
  {
    dependency: 'stored data',
    timeOut: `scrub at ${SCRUB_BYTES_PER_SECOND / MIB} MiB/s every ${SCRUB_PAUSE_MS / 60_000} min`,
    retry: 'suspect data is read twice',
    circuit: 'none; a start reads everything',
    mode: 'continue',
    does: 'reports the file and index; `holdfast repair` fixes the stopped node',
    metric: 'holdfast_scrub_faults',
    code: 'src/server/disk/scrub.ts',
    test: 'test/unit/server/scrub.test.ts',
  },
  {
    dependency: 'snapshot worker',
    timeOut: `none for taking one; ${SNAPSHOT_ANSWER_MS_MAX / 1_000} s per fetched chunk`,
    retry: 'after another snapshot interval; a fetch at the next offer',
    circuit: 'none',
    mode: 'continue',
    does: 'the log grows until a snapshot succeeds',
    metric: 'holdfast_snapshots_failed_total',
    code: 'src/server/disk/snapshots.ts',
    test: 'test/unit/workers/compaction.test.ts',
  },
  {
    dependency: 'event history',
    timeOut: `pages in slices of ${HISTORY_SLICE_MS} ms`,
    retry: 'once; nothing is deleted',
    circuit: 'open until the next snapshot or repair',
    mode: 'reject',
    does: 'events up to the next snapshot are COMPACTED here; other nodes may have them',
    metric: 'holdfast_audits_compacted_total',
    code: 'src/server/disk/history.ts',
    test: 'test/unit/workers/history.test.ts',
  },
  {
    dependency: 'audit sink',
    timeOut: '10 s per request',
    retry: 'indefinitely if unreachable; `--attempts` times if it rejects',
    circuit: 'backoff doubles up to 10 s',
    mode: 'continue',
    does: '`audit send` waits, or writes a dead letter; nodes are unaffected',
    metric: 'holdfast_audit_sink_away',
    code: 'src/ops/audit-export/delivery.ts',
    test: 'test/unit/ops/audit-export.test.ts',
  },
  {
    dependency: 'span collector',
    timeOut: '10 s per request',
    retry: 'within that time, for retryable errors',
    circuit: 'open from a failure until a success; tried every second',
    mode: 'continue',
    does: 'spans are dropped and counted; requests are unaffected',
    metric: 'holdfast_spans_total',
    code: 'src/server/tracing/span-export.ts',
    test: 'test/unit/server/span-export.test.ts',
  },
  {
    dependency: 'the leader, when forwarding',
    timeOut: `the request’s deadline plus ${FORWARD_SLACK_MS / 1_000} s`,
    retry: 'none: the caller retries with its key',
    circuit: 'the next request redials',
    mode: 'reject',
    does: '503 NOT_LEADER if there was no effect, else 504 UNKNOWN_OUTCOME',
    metric: 'holdfast_http_request_duration_seconds',
    code: 'src/gateway/upstream/leader-upstream.ts',
    test: 'test/cluster/streams/http-streams.test.ts',
  },
  {
    dependency: 'a watcher that does not read',
    timeOut: `${WATCH_OUT_BYTES_MAX / MIB} MiB unread`,
    retry: 'it gets the missed events when it reads again',
    circuit: 'none',
    mode: 'continue',
    does: 'only that watch pauses; COMPACTED once its events have left memory and the history',
    metric: 'holdfast_watches_blocked_total',
    code: 'src/replica/events/watch-delivery.ts',
    test: 'test/unit/replica/watch.test.ts',
  },
  {
    dependency: 'a guarded resource',
    timeOut: '10 s for S3 and a locked SQLite file, 30 s behind the proxy',
    retry: 'the S3 guard retries transient errors; otherwise the caller, with the same token',
    circuit: 'the proxy keeps a lock in quarantine until `guard lift`',
    mode: 'fail closed',
    does: 'nothing is written unchecked; a lost response is UNKNOWN_OUTCOME',
    metric: '',
    code: 'src/guards/proxy/write-proxy.ts',
    test: 'test/unit/guards/write-proxy.test.ts',
  },
];

export function degradationTable(): string {
  return table(
    ['dependency', 'timeout', 'retry', 'circuit', 'mode', 'behaviour', 'metric'],
    DEGRADATION.map(({ dependency, timeOut, retry, circuit, mode, does, metric }) => {
      return [dependency, timeOut, retry, circuit, mode, does, metric && `\`${metric}\``];
    }),
  );
}
