# Prometheus alert rules for /metrics; see docs/operating/monitoring.md.
groups:
  - name: orrery
    rules:
      - alert: OrreryMetricsAbsent
        expr: absent(orrery_region_up)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No metrics arrive from Orrery."
      - alert: OrreryRegionDown
        expr: orrery_region_up == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The region {{ $labels.region }} does not answer."
      - alert: OrreryLowAvailability
        expr: orrery_sla_availability_ratio < 0.999
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Over 0.1 % of the operations in {{ $labels.region }} fail or time out."
      - alert: OrreryConsistencyViolated
        expr: orrery_sla_consistency_ratio < 1
        labels: { severity: critical }
        annotations:
          summary: "A probe read in {{ $labels.region }} has violated the account's consistency level."
      - alert: OrreryDiskFull
        expr: orrery_disk_full == 1
        labels: { severity: critical }
        annotations:
          summary: "The region {{ $labels.region }} refuses writes for lack of space."
      - alert: OrreryLogDamaged
        expr: orrery_log_damaged_segments > 0
        labels: { severity: critical }
        annotations:
          summary: "A scrub has found damage in the log of {{ $labels.region }}."
      - alert: OrreryHighLatency
        expr: orrery_sla_latency_p99_seconds > 0.01
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The P99 of point operations in {{ $labels.region }} is over 10 ms."
      - alert: OrreryThrottling
        expr: sum without (operation, outcome) (rate(orrery_requests_total{outcome="throttled"}[5m]))
          / sum without (operation, outcome) (rate(orrery_requests_total[5m])) > 0.05
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Over 5 % of the operations in {{ $labels.region }} are throttled."
      - alert: OrreryReplicationLag
        expr: orrery_replication_lag_seconds > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The region {{ $labels.region }} is over a minute behind {{ $labels.peer }}."
      - alert: OrreryLinkDown
        expr: orrery_link_up == 0 unless on (peer) label_replace(orrery_region_up == 0, "peer", "$1", "region", "(.*)")
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The link from {{ $labels.peer }} to {{ $labels.region }} is down."
      - alert: OrreryClockAhead
        expr: orrery_clock_correction_seconds > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.region }} is over a second ahead."
      - alert: OrreryPostgresStandbyMissing
        expr: orrery_postgres_streaming_standbys < 2
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "PostgreSQL in {{ $labels.region }} streams to fewer than two standbys."
      - alert: OrreryObjectStorageOutage
        expr: orrery_objects_outage_seconds > 300
        labels: { severity: warning }
        annotations:
          summary: "The region {{ $labels.region }} has not reached its object storage for five minutes."
      - alert: OrreryBackupOverdue
        expr: orrery_backup_age_seconds > orrery_backup_age_limit_seconds
        labels: { severity: warning }
        annotations:
          summary: "The newest backup is older than its schedule allows."
