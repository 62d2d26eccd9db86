# Alerts for Prometheus, for the key-value store, the hub and your own services. The first three fire
# for whatever `lockstep doctor` finds. The others watch rates and trends, or members that cannot
# speak for themselves.
# Other programs have series of the same names, so every selector names the job. Give each cluster a
# job and a copy of these rules; docs/operations/monitoring.md has an example.
groups:
  - name: lockstep
    rules:
      - alert: HealthCritical
        expr: max by (namespace, job, check, member) (lockstep_health_condition{job="lockstep",severity="critical"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Critical: {{ $labels.check }} {{ $labels.member }}"
          description: "lockstep doctor explains it, and prints the repair."
      - alert: HealthWarning
        expr: max by (namespace, job, check, member) (lockstep_health_condition{job="lockstep",severity="warning"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Warning: {{ $labels.check }} {{ $labels.member }}"
          description: "lockstep doctor explains it, and prints the repair."
      - alert: HealthUnknown
        expr: lockstep_health_status{job="lockstep",status="unknown"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot examine all of its cluster"
          description: "lockstep doctor names what is missing."
      - alert: MemberDown
        expr: up{job="lockstep"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Start it again, or replace the member before another one is lost."
      - alert: CannotRestart
        expr: lockstep_restart_obstacles{job="lockstep"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} would not come back after a restart"
          description: "Keep it running. lockstep doctor names each cause as cannot_restart."
      - alert: MemberUnreachable
        expr: rate(etcd_network_peer_sent_failures_total{job="lockstep"}[2m]) > 0.01 and on (instance, job) etcd_server_has_leader{job="lockstep"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot send to member {{ $labels.To }}"
          description: "Either that member is down, or the network between the two is."
      - alert: MajorityLost
        # A pod that is gone is no target, so it has no `up`.
        expr: >-
          sum by (namespace, job) (up{job="lockstep"}) <= count by (namespace, job) (up{job="lockstep"}) / 2
          or absent(up{job="lockstep"})
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "Half of the members of {{ $labels.job }} or more do not answer, or all are gone"
          description: "Nothing is written until a majority is back. If the members run, check Prometheus's targets for this job."
      - alert: MetricsMissing
        # Hubs and services of 0.5.0 have only the second name.
        expr: >-
          up{job="lockstep"} == 1
          unless on (instance, job) (etcd_server_has_leader{job="lockstep"} or lockstep_has_leader{job="lockstep"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} answers without the series that the other alerts need"
          description: "Its main group is not up, or the target is no member, or it is the client port of a hub of 0.5.0 or older."
      - alert: NoLeader
        expr: etcd_server_has_leader{job="lockstep"} == 0 or lockstep_has_leader{job="lockstep"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader"
          description: "It accepts no writes and serves only stale reads."
      - alert: PartitionWithoutLeader
        expr: max by (namespace, job) (lockstep_ranges_partitions_without_leader{job="lockstep"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "A member finds no leader for {{ $value }} partitions"
          description: "Their keys are unavailable there. lockstep doctor names the cause, and prints the repair."
      - alert: ManyElections
        expr: increase(etcd_server_leader_changes_seen_total{job="lockstep"}[15m]) >= 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has seen {{ $value }} elections in 15 minutes"
          description: "Check the disks and the network: late heartbeats cause elections."
      - alert: RequestsFail
        expr: >-
          100 * rate(lockstep_failed_requests_total{job="lockstep"}[5m])
          / rate(lockstep_requests_total{job="lockstep"}[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} % of the requests fail at {{ $labels.instance }}"
          description: "lockstep top shows the methods and clients."
      - alert: ManyRequestsFail
        expr: >-
          100 * rate(lockstep_failed_requests_total{job="lockstep"}[5m])
          / rate(lockstep_requests_total{job="lockstep"}[5m]) > 5
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanize }} % of the requests fail at {{ $labels.instance }}"
          description: "lockstep top shows the methods and clients."
      - alert: RequestsSlow
        # On a quiet member, a few logins or a defragmentation would be more than 1 %.
        expr: >-
          100 * rate(lockstep_slow_requests_total{job="lockstep"}[5m])
          / rate(lockstep_requests_total{job="lockstep"}[5m]) > 1
          and increase(lockstep_slow_requests_total{job="lockstep"}[5m]) > 10
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanize }} % of the requests are slow at {{ $labels.instance }}"
          description: "request.slow in its log shows where their time goes."
      - alert: PeersSlow
        expr: histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket{job="lockstep"}[5m])) > 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "p99 round-trip time from {{ $labels.instance }} to member {{ $labels.To }} is {{ $value }} s"
      - alert: ProposalsFail
        expr: rate(etcd_server_proposals_failed_total{job="lockstep"}[15m]) > 5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} writes per second end with an unknown outcome at {{ $labels.instance }}"
      - alert: DiskSlow
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="lockstep"}[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "p99 fsync latency is {{ $value }} s at {{ $labels.instance }}"
          description: "Every write waits for fsync. Find out what else uses the disk, or give the log a faster one."
      - alert: DiskVerySlow
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="lockstep"}[5m])) > 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "p99 fsync latency is {{ $value }} s at {{ $labels.instance }}"
      - alert: StoreSlow
        expr: histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket{job="lockstep"}[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The store of {{ $labels.instance }} does not keep up: commits take {{ $value }} s"
      - alert: QuotaNearlyReached
        expr: 100 * etcd_mvcc_db_total_size_in_bytes{job="lockstep"} / etcd_server_quota_backend_bytes{job="lockstep"} > 95
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value }} % of its quota"
          description: "At 100 % puts are refused: compact and defragment now, or raise --quota-backend-bytes."
      - alert: QuotaReachedSoon
        expr: predict_linear(etcd_mvcc_db_total_size_in_bytes{job="lockstep"}[4h], 4 * 3600) > etcd_server_quota_backend_bytes{job="lockstep"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reaches its quota within four hours at the current rate"
      - alert: CertificateExpiresSoon
        expr: lockstep_certificate_expiry_timestamp_seconds{job="lockstep"} - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.use }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Replace the files. The member reloads them without a restart."
      - alert: StoreHalfEmpty
        expr: >-
          etcd_mvcc_db_total_size_in_use_in_bytes{job="lockstep"} / etcd_mvcc_db_total_size_in_bytes{job="lockstep"} < 0.5
          and etcd_mvcc_db_total_size_in_use_in_bytes{job="lockstep"} > 100 * 1024 * 1024
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than half of the store of {{ $labels.instance }} is deleted data"
          description: "etcdctl defrag reclaims the space while the member keeps serving."
      - alert: BackupStale
        expr: >-
          time() - max by (namespace, job, schedule) (lockstep_backup_last_success_timestamp_seconds{job="lockstep"})
          > 2 * max by (namespace, job, schedule) (lockstep_backup_interval_seconds{job="lockstep"})
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "The schedule {{ $labels.schedule }} has had no verified backup for two intervals"
          description: "lockstep doctor names the cause."
      - alert: BackupsFail
        expr: increase(lockstep_backup_failures_total{job="lockstep"}[20m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Backups of the schedule {{ $labels.schedule }} keep failing at {{ $labels.instance }}"
      - alert: ArchiveLags
        expr: lockstep_archive_lag_milliseconds{job="lockstep"} > 60000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The log archive of the schedule {{ $labels.schedule }} lacks more than a minute of writes"
          description: "lockstep doctor names the cause. After an hour, the archive gets a gap."
      - alert: StandbyNotCurrent
        expr: lockstep_standby_current{job="lockstep"} == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The standby {{ $labels.instance }} lacks writes of its primary, or that has stopped archiving"
          description: "lockstep standby status names the kind of the problem, and the member logs it as standby.stalled."
      - alert: ArchiveUnusable
        expr: >-
          lockstep_archive_restorable_until_timestamp_seconds{job="lockstep"} == 0
          or (lockstep_archive_restorable_until_timestamp_seconds{job="lockstep"} unless lockstep_archive_lag_milliseconds{job="lockstep"})
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The log archive of the schedule {{ $labels.schedule }} cannot restore the present"
          description: "lockstep doctor names the cause."
      - alert: AlarmRaised
        expr: etcd_debugging_server_alarms{job="lockstep"} == 1
        labels: {severity: critical}
        annotations:
          summary: "Member {{ $labels.server_id }} has raised {{ $labels.alarm_type }}"
          description: "NOSPACE: puts are refused. CORRUPT: reads and writes are refused."
      - alert: ReplicasDiverged
        expr: lockstep_diverged_groups{job="lockstep"} > 0
        labels: {severity: critical}
        annotations:
          summary: "The state of {{ $labels.instance }} differs from another member's"
          description: "replica.diverged in its log names the entry. See docs/operations/divergence.md."
      # Tells ClusterWithoutAlerts, also in other copies, which members this copy watches.
      - record: lockstep:watched
        expr: lockstep_up{job="lockstep"}
  # The only rule that looks beyond the job. The chart leaves it out, because each release chooses
  # whether it has rules.
  - name: lockstep-other-jobs
    rules:
      - alert: ClusterWithoutAlerts
        expr: count by (namespace, job) (lockstep_up unless lockstep:watched)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "No alert rules watch {{ $value }} Lockstep members of the job {{ $labels.job }}"
          description: "Load a copy of alerts.yml that selects this job. See docs/operations/monitoring.md."
