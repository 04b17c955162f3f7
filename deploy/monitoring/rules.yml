# docs/operating/alerts.md says for each what to look at and what to do.
#
# severity: critical: clients or data are affected now. warning: they will be without action.
groups:
  - name: flotilla
    rules:
      # --- Is it there? -----------------------------------------------------------------------------------------------
      - alert: FlotillaProcessDown
        expr: up{job=~"flotilla-(store|pd|web)"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} ({{ $labels.job }}) does not answer"
      - alert: FlotillaPdWithoutLeader
        expr: sum(flotilla_pd_is_leader) == 0 or absent(flotilla_pd_is_leader)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "PD has no leader: no new routes, ids or timestamps"
      - alert: FlotillaPdMemberSilent
        expr: max(flotilla_pd_members_silent) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "PD members that do not answer the leader: {{ $value }}"
      - alert: FlotillaStoreMissing
        expr: sum(flotilla_pd_stores{state=~"disconnected|down"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Stores that do not report to PD: {{ $value }}"
      - alert: FlotillaWebWithoutPd
        expr: flotilla_web_pd_reachable == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The web server {{ $labels.instance }} cannot reach PD"
      - alert: FlotillaIssuerKeysStale
        expr: max(flotilla_pd_issuers_failing) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Issuers of JWTs whose keys PD cannot fetch: {{ $value }}"
      - alert: FlotillaUserCertificateExpires
        expr: max(flotilla_pd_user_certificates_expiring) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Users whose last certificate expires within two weeks: {{ $value }}"
      - alert: FlotillaCertificateExpires
        expr: min by (instance) (flotilla_tls_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"

      # --- Regions ----------------------------------------------------------------------------------------------------
      - alert: FlotillaRegionsWithoutMajority
        expr: sum(flotilla_pd_unhealthy_regions{problem="no_majority"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Regions without a majority, which are unavailable: {{ $value }}"
      - alert: FlotillaRegionsWithoutLeader
        expr: sum(flotilla_pd_unhealthy_regions{problem="no_leader"}) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "Regions without a known leader: {{ $value }}"
      - alert: FlotillaTooFewReplicas
        expr: sum(flotilla_pd_unhealthy_regions{problem="too_few_replicas"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Regions with too few replicas for an hour: {{ $value }}"
      - alert: FlotillaReplicasDiffer
        expr: max by (instance) (flotilla_consistency_differing_regions) > 0
        labels: {severity: critical}
        annotations:
          summary: "Regions led by {{ $labels.instance }} whose replicas differ: {{ $value }}"
      - alert: FlotillaWritesUndetermined
        # Again and again: a few do when a leader is lost.
        expr: sum by (instance) (rate(flotilla_raft_proposals_expired_total[2m])) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "Writes on {{ $labels.instance }} are not committed within their deadlines"
      - alert: FlotillaManyElections
        expr: sum by (instance) (increase(flotilla_raft_elections_total[10m])) > 10 + 2 * max by (instance) (flotilla_raft_groups)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Regions on {{ $labels.instance }} elect leaders repeatedly"

      # --- Disks ------------------------------------------------------------------------------------------------------
      - alert: FlotillaDiskFull
        expr: flotilla_disk_level > 0
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full: writes that add data are refused"
      - alert: FlotillaDiskFilling
        expr: flotilla_disk_available_bytes < 0.1 * flotilla_disk_capacity_bytes and flotilla_disk_level == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B left for data"
      - alert: FlotillaGcBehind
        expr: max(flotilla_pd_gc_lag_seconds) > 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Garbage collection is {{ $value | humanizeDuration }} behind its retention{{ range query \"flotilla_pd_gc_held_back == 1\" }}, cause: {{ .Labels.cause }}{{ end }}"
      - alert: FlotillaDiskSlow
        expr: max by (server) (flotilla_pd_health_findings{cause="slow_disk"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.server }} syncs the log slowly"
      - alert: FlotillaServerUnhealthy
        expr: max by (server, cause) (flotilla_pd_health_findings{cause!="slow_disk"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "PD finds {{ $labels.server }} worse than its peers: {{ $labels.cause }}"
      - alert: FlotillaScrubOverdue
        expr: max by (instance) (flotilla_scrub_age_seconds > 2 * (flotilla_scrub_interval_seconds > 0))
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not verified its files for {{ $value | humanizeDuration }}"
      - alert: FlotillaEncryptionFails
        expr: flotilla_encryption_problems > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Key management fails on {{ $labels.instance }}, which may be unable to start again"
      - alert: FlotillaCompactionsBehind
        expr: rate(flotilla_engine_stall_seconds_total[5m]) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Writers on {{ $labels.instance }} wait for flushes and compactions ({{ $labels.engine }} engine)"

      # --- Load -------------------------------------------------------------------------------------------------------
      - alert: FlotillaWritesRefused
        expr: sum by (instance) (rate(flotilla_store_writes_refused_total[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value | humanize }} writes per second: overloaded"
      - alert: FlotillaCommandsSlow
        expr: histogram_quantile(0.99, sum by (le, instance) (rate(flotilla_rpc_duration_seconds_bucket{server="store",method=~"tikvpb.Tikv/Raw(Get|Put|Delete)"}[5m]))) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The p99 latency of commands on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
      - alert: FlotillaConnectionsRefused
        expr: sum by (instance) (increase(flotilla_rpc_connections_refused_total[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses connections: the limit of a client or of the server is reached"
      - alert: FlotillaSchedulingFails
        expr: sum by (name) (increase(flotilla_pd_operators_ended_total{result="timeout"}[30m])) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "PD operators time out: {{ $labels.name }}"

      # --- Transactions -----------------------------------------------------------------------------------------------
      - alert: FlotillaLockOld
        expr: max by (instance) (flotilla_txn_oldest_lock_age_seconds) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A transaction with a lock on {{ $labels.instance }} began {{ $value | humanizeDuration }} ago"
      # Readers also resolve locks of healthy clients, so the rate is compared with that of prewrites.
      - alert: FlotillaManyLocksResolved
        expr: sum(rate(flotilla_txn_locks_resolved_total[5m])) > 10 and sum(rate(flotilla_txn_locks_resolved_total[5m])) > 0.5 * sum(rate(flotilla_txn_prewrites_total[5m]))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} locks per second are resolved on behalf of their owners"
      - alert: FlotillaManyDeadlocks
        expr: sum(rate(flotilla_txn_deadlocks_total[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} transactions per second fail with a deadlock"

      # --- Backups and feeds ------------------------------------------------------------------------------------------
      - alert: FlotillaBackupLate
        expr: max by (schedule) (flotilla_pd_backup_late) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No backup of schedule {{ $labels.schedule }} has succeeded for twice its interval"
      - alert: FlotillaBackupFailed
        # PD retries after five minutes.
        expr: max by (schedule) (flotilla_pd_backup_failed) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The last backup of schedule {{ $labels.schedule }} has failed"
      - alert: FlotillaRestoreUnfinished
        expr: max(flotilla_pd_restoring_regions) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} regions are closed to clients by a restore"
      - alert: FlotillaStandbyBehind
        expr: max(flotilla_pd_standby_lag_seconds) > 600 or max(flotilla_pd_standby_troubles) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "This standby lacks changes of its source"
      - alert: FlotillaQuotaNearlySpent
        expr: max by (keyspace) (flotilla_keyspace_bytes / (flotilla_keyspace_quota_bytes > 0)) >= 0.9
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} has {{ $value | humanizePercentage }} of its size quota"
      - alert: FlotillaFeedBehind
        expr: max by (feed) (flotilla_pd_feed_lag_seconds) > 600
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Feed {{ $labels.feed }} is {{ $value | humanizeDuration }} behind"
