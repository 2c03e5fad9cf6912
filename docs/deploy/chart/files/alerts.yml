# Prometheus alert rules. Each links to its runbook. promtool checks them, and
# test/unit/observe/monitoring.test.ts checks that every metric exists.
# If one Prometheus scrapes several clusters, give their targets the label `cluster`.
groups:
  - name: holdfast
    rules:
      # 1 for each node, with the label `shard` if it is in one. A node that is down keeps its last
      # shard. The alerts join with it, so that each judges one shard and names it.
      - record: holdfast:node_shard
        expr: >-
          topk by (cluster, instance) (1, group by (cluster, instance, shard) (holdfast_shard_info))
          or on (cluster, instance) (holdfast:node_shard and on (cluster, instance) up{job="holdfast"} == 0)
          or on (cluster, instance) group by (cluster, instance) ({__name__=~"holdfast_.+"} or up{job="holdfast"})
      - alert: HoldfastNoLeader
        expr: >-
          max by (cluster, shard) ((holdfast_leader or on (cluster, instance) 0 * up{job="holdfast"})
          * on (cluster, instance) group_left (shard) holdfast:node_shard{shard!=""}) < 1
          or on (cluster) max by (cluster) (holdfast_leader) < 1
          or on (cluster) (max by (cluster) (up{job="holdfast"}) == 0 and on () holdfast_leader)
          or on () absent(holdfast_leader)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}There is no leader, so no lock is granted."
          runbook: docs/operations/runbooks.md#no-leader
      # Only leaders count, because a follower that is cut off keeps an old map.
      - alert: HoldfastShardOwnership
        expr: >-
          sum by (cluster) (max by (cluster, shard) (holdfast_shard_slots_owned and on (cluster, instance) holdfast_leader == 1))
          != max by (cluster) (holdfast_shard_slots)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Some slots have no owner, or two."
          runbook: docs/operations/runbooks.md#slots-have-no-owner-or-two
      # The gauge is itself a duration, so the rule needs no `for`.
      - alert: HoldfastShardConfigDiffers
        expr: >-
          max by (cluster, shard, peer) (holdfast_shard_config_differs_seconds) > 60
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Shard {{ $labels.peer }} has not had the access and settings of {{ $labels.shard }} for over a minute."
          runbook: docs/operations/runbooks.md#shards-differ-in-access-or-settings
      - alert: HoldfastNodeDown
        expr: >-
          (up{job="holdfast"} == 0)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A node does not answer a scrape."
          runbook: docs/operations/runbooks.md#a-node-is-down
      # Discovery drops a pod that has no address, so it has no series `up`.
      - alert: HoldfastMemberUnreached
        expr: >-
          max by (cluster, shard, peer) (holdfast_peer_link_up * on (cluster, instance) group_left (shard) holdfast:node_shard) == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}No node reaches node {{ $labels.peer }}, so the cluster tolerates fewer failures."
          runbook: docs/operations/runbooks.md#a-node-is-down
      - alert: HoldfastNodeStalled
        expr: >-
          (holdfast_stalled == 1)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A commit would have to wait for a node, so the cluster tolerates fewer failures."
          runbook: docs/operations/runbooks.md#a-node-is-not-ready
      - alert: HoldfastNodeNotReady
        expr: >-
          (holdfast_ready == 0)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A node runs, but is cut off from the leader or cannot keep up."
          runbook: docs/operations/runbooks.md#a-node-is-not-ready
      - alert: HoldfastPeerLinkDown
        # A node that no other node reaches has HoldfastMemberUnreached.
        expr: >-
          (holdfast_peer_link_up == 0) * on (cluster, instance) group_left (shard) holdfast:node_shard
          and on (cluster, shard, peer)
          (holdfast_peer_link_up == 1) * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A node cannot reach another one, so the cluster tolerates fewer failures."
          runbook: docs/operations/runbooks.md#a-link-between-nodes-is-down
      - alert: HoldfastLeaderLinksSlow
        # The leader is compared with the best placed voter, so it fires only if a transfer helps.
        expr: >-
          (holdfast_quorum_round_trip_seconds and on (cluster, instance) holdfast_leader == 1)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
          > on (cluster, shard) group_left ()
          (0.025 + 2 * min by (cluster, shard) (holdfast_quorum_round_trip_seconds * on (cluster, instance) group_left (shard) holdfast:node_shard))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}The leader's links are slow, and another node would decide faster."
          runbook: docs/operations/runbooks.md#the-leader-has-slow-links
      - alert: HoldfastEntriesLost
        expr: >-
          (holdfast_lost_entries == 1)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A node has lost entries that it had acknowledged."
          runbook: docs/operations/runbooks.md#a-node-has-lost-entries
      - alert: HoldfastNothingGranted
        expr: >-
          max by (cluster, shard) (holdfast_restore_grace_seconds * on (cluster, instance) group_left (shard) holdfast:node_shard) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A restored cluster is in its grace period, and grants nothing."
          runbook: docs/operations/runbooks.md#a-restored-cluster-grants-nothing
      - alert: HoldfastStateNearBound
        expr: >-
          max by (cluster, shard) (holdfast_state_bytes / holdfast_state_bytes_max * on (cluster, instance) group_left (shard) holdfast:node_shard) > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}The lock state is at 80 % of the bound at which new leases are refused."
          runbook: docs/operations/runbooks.md#memory-is-short
      - alert: HoldfastMemoryRefusals
        expr: >-
          sum by (cluster, shard) (increase(holdfast_memory_refusals_total[5m]) * on (cluster, instance) group_left (shard) holdfast:node_shard) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}New leases are refused for lack of memory."
          runbook: docs/operations/runbooks.md#memory-is-short
      - alert: HoldfastResultRefusals
        expr: >-
          sum by (cluster, shard) (increase(holdfast_result_refusals_total[5m]) * on (cluster, instance) group_left (shard) holdfast:node_shard) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}Busy callers are slowed, because the stored results are near freeResultsMax or fill memory."
          runbook: docs/operations/runbooks.md#stored-results-are-near-their-bound
      - alert: HoldfastMemoryHigh
        expr: >-
          (holdfast_resident_memory_bytes / holdfast_memory_max_bytes > 0.9)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A node uses 90 % of the memory that it may."
          runbook: docs/operations/runbooks.md#memory-is-short
      - alert: HoldfastElections
        expr: >-
          sum by (cluster, shard) (increase(holdfast_elections_won_total[15m]) * on (cluster, instance) group_left (shard) holdfast:node_shard) > 3
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}More than three elections in 15 minutes."
          runbook: docs/operations/runbooks.md#frequent-elections
      - alert: HoldfastSlowDecisionsFast
        expr: >-
          (1 - sum by (cluster, shard) (rate(holdfast_operation_duration_seconds_bucket{le="0.25"}[5m]) * on (cluster, instance) group_left (shard) holdfast:node_shard)
          / sum by (cluster, shard) (rate(holdfast_operation_duration_seconds_count[5m]) * on (cluster, instance) group_left (shard) holdfast:node_shard)) > 14.4 * 0.001
          and (1 - sum by (cluster, shard) (rate(holdfast_operation_duration_seconds_bucket{le="0.25"}[1h]) * on (cluster, instance) group_left (shard) holdfast:node_shard)
          / sum by (cluster, shard) (rate(holdfast_operation_duration_seconds_count[1h]) * on (cluster, instance) group_left (shard) holdfast:node_shard)) > 14.4 * 0.001
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}The month's budget of slow decisions (0.1 % above 250 ms) burns in two days."
          runbook: docs/operations/runbooks.md#decisions-are-slow
      - alert: HoldfastSlowDecisionsSlow
        expr: >-
          (1 - sum by (cluster, shard) (rate(holdfast_operation_duration_seconds_bucket{le="0.25"}[30m]) * on (cluster, instance) group_left (shard) holdfast:node_shard)
          / sum by (cluster, shard) (rate(holdfast_operation_duration_seconds_count[30m]) * on (cluster, instance) group_left (shard) holdfast:node_shard)) > 6 * 0.001
          and (1 - sum by (cluster, shard) (rate(holdfast_operation_duration_seconds_bucket{le="0.25"}[6h]) * on (cluster, instance) group_left (shard) holdfast:node_shard)
          / sum by (cluster, shard) (rate(holdfast_operation_duration_seconds_count[6h]) * on (cluster, instance) group_left (shard) holdfast:node_shard)) > 6 * 0.001
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}The month's budget of slow decisions burns in five days."
          runbook: docs/operations/runbooks.md#decisions-are-slow
      - alert: HoldfastUnknownOutcomes
        expr: >-
          sum by (cluster, shard) (rate(holdfast_unknown_outcomes_total[5m]) * on (cluster, instance) group_left (shard) holdfast:node_shard) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}Callers get UNKNOWN_OUTCOME."
          runbook: docs/operations/runbooks.md#outcomes-are-unknown
      - alert: HoldfastOverloaded
        expr: >-
          sum by (cluster, shard) (rate(holdfast_refused_total{code="OVERLOADED"}[5m]) * on (cluster, instance) group_left (shard) holdfast:node_shard) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}Nodes reject requests with OVERLOADED."
          runbook: docs/operations/runbooks.md#overloaded
      - alert: HoldfastPeerBehind
        expr: >-
          (max by (cluster, instance) (holdfast_log_last_index) - on (cluster, instance) group_right holdfast_match_index > 10000)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A follower is more than 10,000 entries behind."
          runbook: docs/operations/runbooks.md#a-follower-is-behind
      - alert: HoldfastDiskSlow
        expr: >-
          (histogram_quantile(0.99, sum by (cluster, le, instance) (rate(holdfast_log_append_duration_seconds_bucket[5m]))) > 0.5)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}Appends take more than half a second at p99."
          runbook: docs/operations/runbooks.md#decisions-are-slow
      - alert: HoldfastDiskAlmostFull
        expr: >-
          (holdfast_disk_free_bytes < 1073741824)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}Less than 1 GiB free: below 64 MiB the node exits."
          runbook: docs/operations/runbooks.md#the-disk-is-almost-full
      - alert: HoldfastNothingNewTaken
        expr: >-
          max by (cluster, shard) (holdfast_disks_short * on (cluster, instance) group_left (shard) holdfast:node_shard) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}Too many disks are low: new locks and sessions are refused."
          runbook: docs/operations/runbooks.md#new-locks-are-refused
      - alert: HoldfastSnapshotDiscarded
        expr: >-
          (increase(holdfast_snapshots_discarded_total[1h]) > 0)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}Disk and memory of a node disagree."
          runbook: docs/operations/runbooks.md#a-snapshot-does-not-agree-with-the-live-state
      - alert: HoldfastMemoryDamaged
        expr: >-
          (holdfast_records_flipped_total > 0)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A record in a node's memory changed without a log entry."
          runbook: docs/operations/runbooks.md#memory-is-damaged
      - alert: HoldfastDiskDamaged
        expr: >-
          (holdfast_scrub_faults > 0)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A node has found damage on its disk."
          runbook: docs/operations/runbooks.md#a-damaged-data-directory
      - alert: HoldfastDiskUnchecked
        expr: >-
          (holdfast_scrub_age_seconds > 86400)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A node has not finished a disk scrub for a day."
          runbook: docs/operations/runbooks.md#the-scrub-is-not-running
      - alert: HoldfastSnapshotsFail
        expr: >-
          (increase(holdfast_snapshots_failed_total[1h]) > 0)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A snapshot could not be made."
          runbook: docs/operations/runbooks.md#a-snapshot-could-not-be-made
      - alert: HoldfastHistoryCut
        expr: >-
          (increase(holdfast_audits_compacted_total[15m]) > 0)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}An audit consumer asked for events that are no longer kept."
          runbook: docs/operations/runbooks.md#an-audit-consumer-came-too-late
      - alert: HoldfastZoneMajority
        expr: >-
          max by (cluster, shard) (holdfast_zone_majority * on (cluster, instance) group_left (shard) holdfast:node_shard) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}One zone holds a majority of the voters, so losing it stops the cluster."
          runbook: docs/operations/runbooks.md#a-zone-holds-a-majority
      - alert: HoldfastEventLoopStalls
        expr: >-
          (holdfast_event_loop_delay_p99_seconds > 0.1)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}The event loop of a node is late by 100 ms."
          runbook: docs/operations/runbooks.md#the-event-loop-is-late
      - alert: HoldfastAuditNotDelivered
        expr: >-
          max by (cluster) (holdfast_audit_sink_away) == 1 or max by (cluster) (holdfast_audit_lag_revisions) > 100000 or sum by (cluster) (increase(holdfast_audit_dead_letters_total[15m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Audit events are delayed or went to the dead letters."
          runbook: docs/operations/runbooks.md#audit-events-are-not-delivered
      - alert: HoldfastAuditShardNotRead
        expr: >-
          max by (cluster, shard) (holdfast_audit_shard_away) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Shard {{ $labels.shard }}: holdfast audit send cannot read its events."
          runbook: docs/operations/runbooks.md#audit-events-are-not-delivered
      - alert: HoldfastAuditSenderStopped
        expr: >-
          time() - holdfast_audit_report_time_seconds > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "holdfast audit send has not reported for five minutes."
          runbook: docs/operations/runbooks.md#audit-events-are-not-delivered
      # A node that starts counts old operations again, so these two rules ignore it for a while.
      - alert: HoldfastStaleWritesRefused
        expr: >-
          max by (cluster, shard) ((increase(holdfast_fencing_refusals_total[15m]) unless on (cluster, instance) changes(process_start_time_seconds[20m]) > 0)
          * on (cluster, instance) group_left (shard) holdfast:node_shard) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A guard rejected a write by a former holder."
          runbook: docs/operations/runbooks.md#a-guard-refused-a-stale-token
      - alert: HoldfastForcedRelease
        expr: >-
          max by (cluster, shard) ((increase(holdfast_leases_ended_total{cause="forced"}[15m]) unless on (cluster, instance) changes(process_start_time_seconds[20m]) > 0)
          * on (cluster, instance) group_left (shard) holdfast:node_shard) > 0
        for: 0m
        labels:
          severity: info
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}An operator ended a lease by force. Raise its barrier at the guards."
          runbook: docs/operations/runbooks.md#a-lease-was-ended-by-force
      - alert: HoldfastSpansLost
        expr: >-
          (sum by (cluster, instance) (rate(holdfast_spans_total{state!="sent"}[5m])) > 0)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 15m
        labels:
          severity: info
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}Spans are dropped, or the collector rejects them."
          runbook: docs/operations/runbooks.md#spans-are-lost
      # Callers spread over the shards, so these rules judge the total, and fire for each shard in it.
      - alert: HoldfastNamesListed
        expr: >-
          sum by (cluster, shard) (rate(holdfast_names_listed_total[5m]) * on (cluster, instance) group_left (shard) holdfast:node_shard) > 0
          and on (cluster) (sum by (cluster) (rate(holdfast_names_listed_total[5m])) > 500
          unless sum by (cluster) (rate(holdfast_names_listed_total[5m])) <= 5 * sum by (cluster) (rate(holdfast_names_listed_total[1d] offset 1h)))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}Far more lock names are listed than usual."
          runbook: docs/operations/runbooks.md#names-are-being-enumerated
      - alert: HoldfastNamesGuessed
        expr: >-
          sum by (cluster, shard) (rate(holdfast_names_missed_total[5m]) * on (cluster, instance) group_left (shard) holdfast:node_shard) > 0
          and on (cluster) (sum by (cluster) (rate(holdfast_names_missed_total[5m])) > 50
          unless sum by (cluster) (rate(holdfast_names_missed_total[5m])) <= 5 * sum by (cluster) (rate(holdfast_names_missed_total[1d] offset 1h)))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}Far more reads than usual ask for names that have no lock."
          runbook: docs/operations/runbooks.md#names-are-being-enumerated
      - alert: HoldfastForbidden
        expr: >-
          sum by (cluster, shard) (rate(holdfast_forbidden_total[5m]) * on (cluster, instance) group_left (shard) holdfast:node_shard) > 0
          and on (cluster) (sum by (cluster) (rate(holdfast_forbidden_total[5m])) > 0.5)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A principal keeps asking for names or commands that it is not granted."
          runbook: docs/operations/runbooks.md#names-are-being-enumerated
      - alert: HoldfastWatchFanOut
        expr: >-
          max by (cluster, shard) (holdfast_watch_fan_out * on (cluster, instance) group_left (shard) holdfast:node_shard) > 500
          and on (cluster) (max by (cluster) (holdfast_watch_fan_out) > 500
          unless max by (cluster) (holdfast_watch_fan_out) <= 3 * max by (cluster) (avg_over_time(holdfast_watch_fan_out[1d] offset 1h)))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}One name or prefix has far more watches than usual."
          runbook: docs/operations/runbooks.md#watch-fan-out-is-unusual
      - alert: HoldfastAuthenticationFails
        expr: >-
          sum by (cluster, shard) (rate(holdfast_unauthenticated_total[5m]) * on (cluster, instance) group_left (shard) holdfast:node_shard) > 0
          and on (cluster) (sum by (cluster) (rate(holdfast_unauthenticated_total[5m])) > 0.1)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}Callers keep presenting no valid credentials."
          runbook: docs/operations/runbooks.md#authentication-fails
      - alert: HoldfastAuthenticationOff
        expr: >-
          (holdfast_open_to_network == 1)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A node listens beyond loopback, and authentication is off."
          runbook: docs/operations/runbooks.md#authentication-is-off
      - alert: HoldfastQuotaRefusals
        expr: >-
          sum by (cluster, shard) (rate(holdfast_quota_refusals_total[5m]) * on (cluster, instance) group_left (shard) holdfast:node_shard) > 1
          or sum by (cluster, shard) (rate(holdfast_rate_limited_total[5m]) * on (cluster, instance) group_left (shard) holdfast:node_shard) > 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}Callers keep getting LIMIT from a quota or a rate limit."
          runbook: docs/operations/runbooks.md#a-quota-is-used-up
      - alert: HoldfastAuditNotesDropped
        expr: >-
          (increase(holdfast_audit_notes_dropped_total[15m]) > 0)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}Refused attempts or privileged reads are missing from the audit stream."
          runbook: docs/operations/runbooks.md#audit-notes-were-dropped
      - alert: HoldfastCertificateExpiresSoon
        expr: >-
          (holdfast_tls_expiry_time_seconds - time() < 14 * 86400
          unless holdfast_tls_expiry_time_seconds - time() > holdfast_tls_lifetime_seconds / 5)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A certificate in a node's chain has under 14 days, and a fifth of its life, left."
          runbook: docs/operations/runbooks.md#a-certificate-expires
      - alert: HoldfastCertificateExpires
        expr: >-
          (holdfast_tls_expiry_time_seconds - time() < 2 * 86400
          unless holdfast_tls_expiry_time_seconds - time() > holdfast_tls_lifetime_seconds / 10)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A certificate in a node's chain has under 2 days, and a tenth of its life, left."
          runbook: docs/operations/runbooks.md#a-certificate-expires
      - alert: HoldfastIssuerKeysStale
        expr: >-
          (holdfast_jwt_keys_age_seconds > 3600)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A node accepts tokens by keys that it could not fetch for an hour."
          runbook: docs/operations/runbooks.md#keys-of-an-issuer-are-stale
      - alert: HoldfastCertificateReloadFails
        expr: >-
          (increase(holdfast_tls_reloads_total{outcome="failed"}[15m]) > 0)
          * on (cluster, instance) group_left (shard) holdfast:node_shard
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.shard }}Shard {{ . }}: {{ end }}A node could not load its changed certificate files."
          runbook: docs/operations/runbooks.md#a-certificate-expires
