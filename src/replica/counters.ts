/** The replica's monotonic counters. The field names are public keys of the status reply. */
export class Counters {
  proposed_entries = 0;
  proposed_operations = 0;
  applied_entries = 0;
  applied_operations = 0;
  replies = 0;
  refusals = 0;
  unknown_outcomes = 0;
  /** Named requests that were answered from a stored result. */
  duplicates = 0;
  appends = 0;
  /** Append messages dropped because the local disk was behind. */
  appends_dropped = 0;
  elections = 0;
  step_downs = 0;
  read_rounds = 0;
  reads = 0;
  protocol_faults = 0;
  snapshots_begun = 0;
  snapshots_taken = 0;
  /** Drafts whose digest differed from the live state's. Any is cause for an alert. */
  snapshots_discarded = 0;
  snapshots_failed = 0;
  /** Snapshots of another node that this one continued from. */
  snapshots_installed = 0;
  snapshot_fetches_failed = 0;
  /** Corrupt records found by the memory scrub. Any is cause for an alert. */
  records_flipped = 0;
  /** Times that this node gave leadership away because its disk was low. */
  low_hand_overs = 0;
  /** Transfers of leadership that this node began because its disk was slow. */
  slow_hand_overs = 0;
  /** Event rows delivered, watches that fell behind, and watches ended with COMPACTED. */
  watch_events_told = 0;
  watches_blocked = 0;
  watches_compacted = 0;
  /** Event rows delivered to audit readers, and pages answered with COMPACTED. */
  audit_events_told = 0;
  audits_compacted = 0;
  /** Callers refused for their credentials, their rights, their rate and their other quotas. */
  unauthenticated = 0;
  forbidden = 0;
  rate_limited = 0;
  quota_refusals = 0;
  /** Names shown by lists and snapshots of watches, and reads of names that have no lock. */
  names_listed = 0;
  names_missed = 0;
}
