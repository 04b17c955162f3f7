# promtool test rules: each alert fires when its trouble has lasted, tells what and where, and is quiet before.
rule_files:
  - ../../deploy/monitoring/rules.yml
evaluation_interval: 1m

tests:
  - name: all is well
    interval: 1m
    input_series:
      - {series: 'up{job="flotilla-store",instance="s1"}', values: 1x120}
      - {series: 'flotilla_pd_is_leader{instance="p1"}', values: 1x120}
      - {series: 'flotilla_pd_is_leader{instance="p2"}', values: 0x120}
      - {series: 'flotilla_web_pd_reachable{instance="w1"}', values: 1x11 0 1x107}
      - {series: 'flotilla_pd_members_silent{instance="p1"}', values: 0x120}
      - {series: 'flotilla_pd_stores{state="up"}', values: 3x120}
      - {series: 'flotilla_tls_certificate_expiry_timestamp_seconds{instance="s1"}', values: 10000000x120}
      - {series: 'flotilla_pd_stores{state="down"}', values: 0x120}
      - {series: 'flotilla_pd_unhealthy_regions{problem="no_majority"}', values: 0x120}
      # Of what comes and goes, no alert is made.
      - {series: 'flotilla_pd_unhealthy_regions{problem="no_leader"}', values: 0x10 5x2 0x108}
      - {series: 'flotilla_pd_unhealthy_regions{problem="too_few_replicas"}', values: 0x10 5x50 0x60}
      - {series: 'flotilla_raft_proposals_expired_total{instance="s1"}', values: 0x10 5x110}
      - {series: 'flotilla_rpc_connections_refused_total{instance="s1"}', values: 0x10 5x110}
      - {series: 'flotilla_raft_elections_total{instance="s1"}', values: 0x10 100x110}
      - {series: 'flotilla_encryption_problems{instance="s1"}', values: 0x10 1x2 0x108}
      - {series: 'flotilla_raft_groups{instance="s1"}', values: 100x120}
      - {series: 'flotilla_disk_level{instance="s1"}', values: 0x120}
      - {series: 'flotilla_disk_available_bytes{instance="s1"}', values: 50x120}
      - {series: 'flotilla_disk_capacity_bytes{instance="s1"}', values: 100x120}
      # Only PD judges disks, and a finding must last.
      - {series: 'flotilla_raftlog_slow_score{instance="s1"}', values: 100x120}
      - {series: 'flotilla_pd_health_findings{server="store 1",cause="slow_disk"}', values: 0x10 1 0x108}
      - {series: 'flotilla_scrub_age_seconds{instance="s1"}', values: 1000000x120}
      - {series: 'flotilla_scrub_interval_seconds{instance="s1"}', values: 604800x120}
      - {series: 'flotilla_scrub_age_seconds{instance="s2"}', values: 1296000x120}
      - {series: 'flotilla_scrub_interval_seconds{instance="s2"}', values: 0x120}
      - {series: 'flotilla_pd_gc_lag_seconds{instance="pd1"}', values: 60x50 7200x4 60x65}
      - {series: 'flotilla_store_writes_refused_total{instance="s1"}', values: 0x10 3000x110}
      - {series: 'flotilla_pd_backup_late{instance="p1",schedule="daily"}', values: 0x10 1x2 0x108}
      - {series: 'flotilla_pd_backup_failed{instance="p1",schedule="daily"}', values: 0x5 1x9 0x105}
      - {series: 'flotilla_pd_feed_lag_seconds{instance="p1",feed="indexer"}', values: 590x120}
      - {series: 'flotilla_pd_restoring_regions{instance="p1"}', values: 0x10 7x3 0x107}
      - {series: 'flotilla_pd_standby_lag_seconds{instance="p1"}', values: 590x120}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 13m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 59m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2h, exp_samples: []}

  - name: nothing is well
    interval: 1m
    input_series:
      - {series: 'up{job="flotilla-store",instance="s1"}', values: 0x120}
      - {series: 'up{job="flotilla-web",instance="w2"}', values: 0x120}
      - {series: 'flotilla_web_pd_reachable{instance="w1"}', values: 0x120}
      - {series: 'flotilla_pd_is_leader{instance="p1"}', values: 0x120}
      - {series: 'flotilla_pd_issuers_failing{instance="p1"}', values: 2x120}
      - {series: 'flotilla_pd_user_certificates_expiring{instance="p1"}', values: 2x120}
      - {series: 'flotilla_pd_members_silent{instance="p1"}', values: 1x120}
      - {series: 'flotilla_pd_stores{state="up"}', values: 2x120}
      - {series: 'flotilla_tls_certificate_expiry_timestamp_seconds{instance="s1"}', values: 93600x120}
      - {series: 'flotilla_pd_stores{state="down"}', values: 1x120}
      - {series: 'flotilla_pd_unhealthy_regions{problem="no_majority"}', values: 3x120}
      - {series: 'flotilla_pd_unhealthy_regions{problem="no_leader"}', values: 4x120}
      - {series: 'flotilla_pd_unhealthy_regions{problem="too_few_replicas"}', values: 5x120}
      - {series: 'flotilla_consistency_differing_regions{instance="s1"}', values: 1x120}
      - {series: 'flotilla_raft_proposals_expired_total{instance="s1"}', values: 0+60x120}
      - {series: 'flotilla_raft_elections_total{instance="s1"}', values: 0+10x120}
      - {series: 'flotilla_encryption_problems{instance="s1"}', values: 1x120}
      - {series: 'flotilla_raft_groups{instance="s1"}', values: 3x120}
      - {series: 'flotilla_disk_level{instance="s1"}', values: 1x120}
      - {series: 'flotilla_disk_level{instance="s2"}', values: 0x120}
      - {series: 'flotilla_disk_available_bytes{instance="s2"}', values: 5368709120x120}
      - {series: 'flotilla_disk_capacity_bytes{instance="s2"}', values: 107374182400x120}
      - {series: 'flotilla_pd_health_findings{server="store 1",cause="slow_disk"}', values: 1x120}
      - {series: 'flotilla_pd_health_findings{server="store 2",cause="cut_off"}', values: 1x120}
      - {series: 'flotilla_scrub_age_seconds{instance="s1"}', values: 1296000x120}
      - {series: 'flotilla_scrub_interval_seconds{instance="s1"}', values: 604800x120}
      - {series: 'flotilla_pd_gc_lag_seconds{instance="pd1"}', values: 7200x120}
      - {series: 'flotilla_pd_gc_held_back{instance="pd1",cause="barrier"}', values: 1x120}
      - {series: 'flotilla_pd_gc_held_back{instance="pd1",cause="locks"}', values: 0x120}
      - {series: 'flotilla_engine_stall_seconds_total{instance="s1",engine="data"}', values: 0+30x120}
      - {series: 'flotilla_store_writes_refused_total{instance="s1"}', values: 0+600x120}
      - {series: 'flotilla_rpc_duration_seconds_bucket{instance="s1",server="store",method="tikvpb.Tikv/RawPut",le="2"}', values: 0x120}
      - {series: 'flotilla_rpc_duration_seconds_bucket{instance="s1",server="store",method="tikvpb.Tikv/RawPut",le="4"}', values: 0+60x120}
      - {series: 'flotilla_rpc_duration_seconds_bucket{instance="s1",server="store",method="tikvpb.Tikv/RawPut",le="+Inf"}', values: 0+60x120}
      - {series: 'flotilla_rpc_connections_refused_total{instance="s1"}', values: 0+60x120}
      - {series: 'flotilla_pd_operators_ended_total{name="balance-region",result="timeout"}', values: 0+1x120}
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 0m
        exp_samples: [{labels: '{}', value: 2}]  # A full disk and differing replicas wait for nothing.
    alert_rule_test:
      - alertname: FlotillaProcessDown
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: s1, job: flotilla-store, severity: warning}
            exp_annotations: {summary: "s1 (flotilla-store) does not answer"}
          - exp_labels: {instance: w2, job: flotilla-web, severity: warning}
            exp_annotations: {summary: "w2 (flotilla-web) does not answer"}
      - alertname: FlotillaWebWithoutPd
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: w1, severity: warning}
            exp_annotations: {summary: "The web server w1 cannot reach PD"}
      - alertname: FlotillaPdWithoutLeader
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "PD has no leader: no new routes, ids or timestamps"}
      - alertname: FlotillaPdMemberSilent
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "PD members that do not answer the leader: 1"}
      - alertname: FlotillaStoreMissing
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "Stores that do not report to PD: 1"}
      - alertname: FlotillaIssuerKeysStale
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "Issuers of JWTs whose keys PD cannot fetch: 2"}
      - alertname: FlotillaUserCertificateExpires
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "Users whose last certificate expires within two weeks: 2"}
      - alertname: FlotillaCertificateExpires
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: s1, severity: warning}
            exp_annotations: {summary: "The certificate of s1 expires in 1d 0h 0m 0s"}
      - alertname: FlotillaRegionsWithoutMajority
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "Regions without a majority, which are unavailable: 3"}
      - alertname: FlotillaRegionsWithoutLeader
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "Regions without a known leader: 4"}
      - alertname: FlotillaTooFewReplicas
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "Regions with too few replicas for an hour: 5"}
      - alertname: FlotillaReplicasDiffer
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: s1, severity: critical}
            exp_annotations: {summary: "Regions led by s1 whose replicas differ: 1"}
      - alertname: FlotillaWritesUndetermined
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: s1, severity: critical}
            exp_annotations: {summary: "Writes on s1 are not committed within their deadlines"}
      - alertname: FlotillaManyElections
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: s1, severity: warning}
            exp_annotations: {summary: "Regions on s1 elect leaders repeatedly"}
      - alertname: FlotillaDiskFull
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: s1, severity: critical}
            exp_annotations: {summary: "The disk of s1 is full: writes that add data are refused"}
      - alertname: FlotillaDiskFilling
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: s2, severity: warning}
            exp_annotations: {summary: "s2 has 5GiB left for data"}
      - alertname: FlotillaGcBehind
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "Garbage collection is 2h 0m 0s behind its retention, cause: barrier"}
      - alertname: FlotillaServerUnhealthy
        eval_time: 2h
        exp_alerts:
          - exp_labels: {server: store 2, cause: cut_off, severity: warning}
            exp_annotations: {summary: "PD finds store 2 worse than its peers: cut_off"}
      - alertname: FlotillaDiskSlow
        eval_time: 2h
        exp_alerts:
          - exp_labels: {server: store 1, severity: warning}
            exp_annotations: {summary: "The disk of store 1 syncs the log slowly"}
      - alertname: FlotillaScrubOverdue
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: s1, severity: warning}
            exp_annotations: {summary: "s1 has not verified its files for 15d 0h 0m 0s"}
      - alertname: FlotillaEncryptionFails
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: s1, severity: critical}
            exp_annotations: {summary: "Key management fails on s1, which may be unable to start again"}
      - alertname: FlotillaCompactionsBehind
        eval_time: 2h
        exp_alerts:
          - exp_labels: {engine: data, instance: s1, severity: warning}
            exp_annotations: {summary: "Writers on s1 wait for flushes and compactions (data engine)"}
      - alertname: FlotillaWritesRefused
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: s1, severity: warning}
            exp_annotations: {summary: "s1 refuses 10 writes per second: overloaded"}
      - alertname: FlotillaCommandsSlow
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: s1, severity: warning}
            exp_annotations: {summary: "The p99 latency of commands on s1 is 3.98s"}
      - alertname: FlotillaConnectionsRefused
        eval_time: 2h
        exp_alerts:
          - exp_labels: {instance: s1, severity: warning}
            exp_annotations: {summary: "s1 refuses connections: the limit of a client or of the server is reached"}
      - alertname: FlotillaSchedulingFails
        eval_time: 2h
        exp_alerts:
          - exp_labels: {name: balance-region, severity: warning}
            exp_annotations: {summary: "PD operators time out: balance-region"}

  - name: transactions under contention are no trouble
    interval: 1m
    input_series:
      - {series: 'flotilla_pd_is_leader{instance="p1"}', values: 1x60}
      - {series: 'flotilla_txn_oldest_lock_age_seconds{instance="s1"}', values: 5x56 700x3}
      - {series: 'flotilla_txn_locks_resolved_total{instance="s1"}', values: 0+6000x60}
      - {series: 'flotilla_txn_prewrites_total{instance="s1",mode="async"}', values: 0+60000x60}
      - {series: 'flotilla_txn_deadlocks_total{instance="s1"}', values: 0+30x60}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 1h, exp_samples: []}

  - name: transactions in trouble
    interval: 1m
    input_series:
      - {series: 'flotilla_txn_oldest_lock_age_seconds{instance="s1"}', values: 0+60x60}
      - {series: 'flotilla_txn_oldest_lock_age_seconds{instance="s2"}', values: 1x60}
      - {series: 'flotilla_txn_locks_resolved_total{instance="s1"}', values: 0+1200x60}
      - {series: 'flotilla_txn_prewrites_total{instance="s1",mode="async"}', values: 0+1800x60}
      - {series: 'flotilla_txn_deadlocks_total{instance="s1"}', values: 0+60x60}
      - {series: 'flotilla_txn_deadlocks_total{instance="s2"}', values: 0+60x60}
    alert_rule_test:
      - alertname: FlotillaLockOld
        eval_time: 1h
        exp_alerts:
          - exp_labels: {instance: s1, severity: warning}
            exp_annotations: {summary: "A transaction with a lock on s1 began 1h 0m 0s ago"}
      - alertname: FlotillaManyLocksResolved
        eval_time: 1h
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "20 locks per second are resolved on behalf of their owners"}
      - alertname: FlotillaManyDeadlocks
        eval_time: 1h
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "2 transactions per second fail with a deadlock"}

  - name: backups and feeds in trouble, while PD's leader changes
    interval: 1m
    input_series:
      - {series: 'flotilla_pd_backup_late{instance="p1",schedule="daily"}', values: 1x57 stale}
      - {series: 'flotilla_pd_backup_late{instance="p2",schedule="daily"}', values: _x58 1x2}
      - {series: 'flotilla_pd_backup_late{instance="p2",schedule="shop"}', values: _x58 0x2}
      - {series: 'flotilla_pd_backup_failed{instance="p1",schedule="daily"}', values: 1x57 stale}
      - {series: 'flotilla_pd_backup_failed{instance="p2",schedule="daily"}', values: _x58 1x2}
      - {series: 'flotilla_pd_feed_lag_seconds{instance="p2",feed="indexer"}', values: _x58 660x2}
      - {series: 'flotilla_keyspace_bytes{instance="p2",keyspace="orders"}', values: _x58 95x2}
      - {series: 'flotilla_keyspace_quota_bytes{instance="p2",keyspace="orders"}', values: _x58 100x2}
      - {series: 'flotilla_keyspace_bytes{instance="p2",keyspace="free"}', values: _x58 95x2}
      - {series: 'flotilla_keyspace_quota_bytes{instance="p2",keyspace="free"}', values: _x58 0x2}
      - {series: 'flotilla_pd_restoring_regions{instance="p1"}', values: 3x57 stale}
      - {series: 'flotilla_pd_restoring_regions{instance="p2"}', values: _x58 3x2}
      - {series: 'flotilla_pd_standby_lag_seconds{instance="p2"}', values: _x58 1x2}
      - {series: 'flotilla_pd_standby_troubles{instance="p2"}', values: _x58 1x2}
    alert_rule_test:
      - alertname: FlotillaRestoreUnfinished
        eval_time: 1h
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "3 regions are closed to clients by a restore"}
      - alertname: FlotillaStandbyBehind
        eval_time: 1h
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "This standby lacks changes of its source"}
      - alertname: FlotillaBackupLate
        eval_time: 1h
        exp_alerts:
          - exp_labels: {schedule: daily, severity: warning}
            exp_annotations: {summary: "No backup of schedule daily has succeeded for twice its interval"}
      - alertname: FlotillaBackupFailed
        eval_time: 1h
        exp_alerts:
          - exp_labels: {schedule: daily, severity: warning}
            exp_annotations: {summary: "The last backup of schedule daily has failed"}
      - alertname: FlotillaQuotaNearlySpent
        eval_time: 1h
        exp_alerts:
          - exp_labels: {keyspace: orders, severity: warning}
            exp_annotations: {summary: "Keyspace orders has 95% of its size quota"}
      - alertname: FlotillaFeedBehind
        eval_time: 1h
        exp_alerts:
          - exp_labels: {feed: indexer, severity: warning}
            exp_annotations: {summary: "Feed indexer is 11m 0s behind"}
