/** The replica's monotonic counters, which the status reply and the metrics both show. */

/**
 * A row's key is the public key in the status reply. Its metric is `holdfast_NAME_total`, where
 * NAME is the key unless the row gives another name.
 */
export const COUNTER_ROWS = {
  proposed_entries: ['Log entries proposed by this node.'],
  proposed_operations: ['Operations in those entries.'],
  applied_entries: ['Log entries applied.'],
  applied_operations: ['Operations applied.'],
  replies: ['Final replies given, refusals included.'],
  refusals: ['Requests refused by this node before the log.'],
  unknown_outcomes: ['Replies with UNKNOWN_OUTCOME.'],
  duplicates: ['Requests answered from a stored result.', 'duplicates_suppressed'],
  appends: ['Append requests sent to the log.', 'log_appends'],
  appends_dropped: ['Appends refused: the disk is behind.', 'log_appends_dropped'],
  elections: ['Terms that this node led.', 'elections_won'],
  step_downs: ['Times that this node stopped leading.'],
  busy_heartbeats: ['Heartbeats, or answers to them, sent while input delayed the timers.'],
  shed_operations: ['Operations refused with OVERLOADED because commits were behind.'],
  throttled_operations: ['Operations delayed or refused because a member’s compaction lagged.'],
  read_rounds: ['Rounds that confirmed linearizable reads.'],
  reads: ['Reads answered.'],
  protocol_faults: ['Frames that could not be read.'],
  snapshots_begun: ['Snapshots started.'],
  snapshots_taken: ['Snapshots made and kept.'],
  snapshots_discarded: ['Snapshots discarded because their digest differed from the live state.'],
  snapshots_failed: ['Snapshots that could not be made.'],
  snapshots_lagging: ['Snapshots that were still being made when the next one was due.'],
  snapshots_installed: ['Snapshots installed from peers.'],
  snapshot_fetches_failed: ['Snapshots not fetched.'],
  records_flipped: ['Corrupt records found in memory.'],
  low_hand_overs: ['Leadership transfers due to low disk.'],
  slow_hand_overs: ['Leadership transfers due to a slow disk.'],
  watch_events_told: ['Event rows sent to watches.'],
  watches_blocked: ['Times a watcher read too slowly.'],
  watches_compacted: ['Watches ended with COMPACTED.'],
  audit_events_told: ['Event rows sent to audit readers.'],
  audits_compacted: ['Audit pages refused with COMPACTED.'],
  unauthenticated: ['Callers without valid credentials.'],
  forbidden: ['Requests whose principal lacked the verb.'],
  rate_limited: ['Requests refused by a rate limit.'],
  quota_refusals: ['Requests refused by a quota or share.'],
  memory_refusals: ['Of those, requests refused because the lock state is at its bound.'],
  result_refusals: ['Of those, requests refused because the stored results are near their bound.'],
  names_listed: ['Names shown by lists and watch snapshots.'],
  names_missed: ['Reads of names that have no lock.'],
  shard_redirects: ['Requests for a name that another shard must decide.'],
} satisfies Record<string, [help: string, name?: string]>;

export type Counters = Record<keyof typeof COUNTER_ROWS, number>;

export function createCounters(): Counters {
  return Object.fromEntries(Object.keys(COUNTER_ROWS).map((key) => [key, 0])) as Counters;
}
