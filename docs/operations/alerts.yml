# Alerts for Prometheus. The first three fire for whatever `lockstep doctor` finds. The others watch
# rates and trends, or members that cannot speak for themselves, mostly by etcd's names of metrics.
# The job is expected to be called "lockstep"; docs/operations/monitoring.md has an example.
groups:
  - name: lockstep
    rules:
      - alert: HealthCritical
        expr: max by (job, check, member) (lockstep_health_condition{severity="critical"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Critical: {{ $labels.check }} {{ $labels.member }}"
          description: "lockstep doctor explains it, and prints the repair."
      - alert: HealthWarning
        expr: max by (job, check, member) (lockstep_health_condition{severity="warning"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Warning: {{ $labels.check }} {{ $labels.member }}"
          description: "lockstep doctor explains it, and prints the repair."
      - alert: HealthUnknown
        expr: lockstep_health_status{status="unknown"} == 1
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
      - alert: MemberUnreachable
        expr: rate(etcd_network_peer_sent_failures_total[2m]) > 0.01 and on (instance, job) etcd_server_has_leader == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot send to member {{ $labels.To }}"
          description: "Either that member is down, or the network between the two is."
      - alert: MajorityLost
        expr: sum by (job) (up{job="lockstep"}) <= count by (job) (up{job="lockstep"}) / 2
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "Half of the members or more do not answer"
          description: "Nothing is written until a majority is back."
      - alert: NoLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader"
          description: "It accepts no writes and serves only stale reads."
      - alert: ManyElections
        expr: increase(etcd_server_leader_changes_seen_total[15m]) >= 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has seen {{ $value }} elections in 15 minutes"
          description: "Check the disks and the network: late heartbeats cause elections."
      - alert: RequestsFail
        expr: >-
          100 * sum by (instance, job, grpc_service, grpc_method)
          (rate(grpc_server_handled_total{grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
          / sum by (instance, job, grpc_service, grpc_method) (rate(grpc_server_handled_total[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} % of {{ $labels.grpc_method }} fail at {{ $labels.instance }}"
      - alert: ManyRequestsFail
        expr: >-
          100 * sum by (instance, job, grpc_service, grpc_method)
          (rate(grpc_server_handled_total{grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
          / sum by (instance, job, grpc_service, grpc_method) (rate(grpc_server_handled_total[5m])) > 5
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} % of {{ $labels.grpc_method }} fail at {{ $labels.instance }}"
      - alert: RequestsSlow  # needs --metrics extensive
        expr: >-
          histogram_quantile(0.99, sum by (instance, job, grpc_method, le)
          (rate(grpc_server_handling_seconds_bucket{grpc_type="unary",grpc_method!="Defragment"}[5m]))) > 0.15
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "p99 latency of {{ $labels.grpc_method }} is {{ $value }} s at {{ $labels.instance }}"
      - alert: PeersSlow
        expr: histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket[5m])) > 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "p99 round-trip time from {{ $labels.instance }} to member {{ $labels.To }} is {{ $value }} s"
      - alert: ProposalsFail
        expr: rate(etcd_server_proposals_failed_total[15m]) > 5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} writes per second end with an unknown outcome at {{ $labels.instance }}"
      - alert: DiskSlow
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "p99 fsync latency is {{ $value }} s at {{ $labels.instance }}"
          description: "Every write waits for fsync. Find out what else uses the disk, or give the log a faster one."
      - alert: DiskVerySlow
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "p99 fsync latency is {{ $value }} s at {{ $labels.instance }}"
      - alert: StoreSlow
        expr: histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The store of {{ $labels.instance }} does not keep up: commits take {{ $value }} s"
      - alert: QuotaNearlyReached
        expr: 100 * etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 95
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value }} % of its quota"
          description: "At 100 % puts are refused: compact and defragment now, or raise --quota-backend-bytes."
      - alert: QuotaReachedSoon
        expr: predict_linear(etcd_mvcc_db_total_size_in_bytes[4h], 4 * 3600) > etcd_server_quota_backend_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reaches its quota within four hours at the current rate"
      - alert: CertificateExpiresSoon
        expr: lockstep_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.use }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Replace the files. The member reloads them without a restart."
      - alert: StoreHalfEmpty
        expr: >-
          etcd_mvcc_db_total_size_in_use_in_bytes / etcd_mvcc_db_total_size_in_bytes < 0.5
          and etcd_mvcc_db_total_size_in_use_in_bytes > 100 * 1024 * 1024
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than half of the store of {{ $labels.instance }} is deleted data"
          description: "etcdctl defrag reclaims the space while the member keeps serving."
      - alert: BackupStale
        expr: >-
          time() - max by (job, schedule) (lockstep_backup_last_success_timestamp_seconds)
          > 2 * max by (job, schedule) (lockstep_backup_interval_seconds)
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "The schedule {{ $labels.schedule }} has had no verified backup for two intervals"
          description: "lockstep doctor names the cause."
      - alert: BackupsFail
        expr: increase(lockstep_backup_failures_total[20m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Backups of the schedule {{ $labels.schedule }} keep failing at {{ $labels.instance }}"
      - alert: AlarmRaised
        expr: etcd_debugging_server_alarms == 1
        labels: {severity: critical}
        annotations:
          summary: "Member {{ $labels.server_id }} has raised {{ $labels.alarm_type }}"
          description: "NOSPACE: puts are refused. CORRUPT: reads and writes are refused."
      - alert: ReplicasDiverged
        expr: lockstep_diverged_groups > 0
        labels: {severity: critical}
        annotations:
          summary: "The state of {{ $labels.instance }} differs from another member's"
          description: "replica.diverged in its log names the entry. See docs/operations/divergence.md."
