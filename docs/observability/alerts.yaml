# Prometheus alert rules. See docs/operate/monitoring.md for causes and remedies.
# Every machine exports the metrics of the whole cluster, so `max by` removes duplicates.
groups:
  - name: foreshard
    rules:
      - alert: ForeshardDoesNotServe
        expr: min(foreshard_ready) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A router, a leader or a node is missing"
          action: "foreshard doctor"
      - alert: ForeshardFragmentsClosed
        expr: max by (table) (foreshard_fragments) - max by (table) (foreshard_fragments_serving) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} fragments of {{ $labels.table }} have no available primary"
          action: "foreshard doctor; foreshard incidents"
      - alert: ForeshardHistoryRefused
        expr: max(foreshard_incidents_open{kind="refused"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "A fragment is unavailable because acknowledged writes are missing from its log"
          action: "foreshard incidents"
      - alert: ForeshardWorkStalled
        expr: max by (kind) (foreshard_incidents_open{kind=~".*Stalled"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A copy, index build or backup is making no progress ({{ $labels.kind }})"
          action: "foreshard incidents shows the reason"
      - alert: ForeshardPublicationStuck
        expr: max by (table) (foreshard_publication_stuck) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The changes of {{ $labels.table }} are not being published"
          action: "foreshard doctor shows the error"
      - alert: ForeshardCopiesMissing
        expr: max by (table) (foreshard_replicas_missing) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} replicas of {{ $labels.table }} are missing"
          action: "foreshard nodes; foreshard moves"
      - alert: ForeshardHeartbeatLate
        expr: max by (node) (foreshard_heartbeat_age_seconds) > 3
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} has sent no heartbeat for {{ $value }} s"
          action: "foreshard nodes; the host.log of the node"
      - alert: ForeshardLeaderLeaseLate
        expr: max by (partition) (foreshard_leader_lease_age_seconds) > 5
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No process renews the leader lease of control partition {{ $labels.partition }}"
          action: "foreshard doctor"
      - alert: ForeshardLeaderChangesOften
        expr: max by (partition) (increase(foreshard_leader_term[30m])) > 5
        labels: { severity: warning }
        annotations:
          summary: "Control partition {{ $labels.partition }} had {{ $value }} leaders in half an hour"
          action: "Event-loop delay of the control hosts, and of the machine"
      - alert: ForeshardErrors
        expr: >
          sum by (table) (max by (table, operation, outcome) (rate(foreshard_operations_total{outcome="unknown"}[5m])))
          / sum by (table) (max by (table, operation, outcome) (rate(foreshard_operations_total[5m]))) > 0.01
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "More than 1 % of the operations on {{ $labels.table }} time out"
          action: "foreshard doctor; foreshard top"
      - alert: ForeshardSaturated
        expr: max by (resource) (foreshard_bottleneck) == 1
        labels: { severity: warning }
        annotations:
          summary: "The cluster is saturated; the bottleneck is {{ $labels.resource }}"
          action: "foreshard health shows the evidence and the remedy"
      - alert: ForeshardDegraded
        expr: max(foreshard_degraded) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Queries keep failing or missing the latency objective, and no bottleneck is known"
          action: "foreshard health names the symptom and what to check"
      - alert: ForeshardRejecting
        expr: max(foreshard_unexplained_rejections) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Queries are rejected, although no node is short of CPU or disk"
          action: "foreshard health; check the NATS servers and the network"
      - alert: ForeshardNeedsNodes
        expr: max(foreshard_more_nodes_help) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The cluster has been saturated for five minutes, and more nodes would help"
          action: "foreshard advise; add nodes or raise the autoscaling limit"
      - alert: ForeshardOverloaded
        expr: max by (node) (rate(foreshard_node_overloaded_total[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} is rejecting operations because of overload"
          action: "foreshard health"
      - alert: ForeshardSlow
        expr: >
          histogram_quantile(0.99, sum by (le, table)
          (max by (le, table, operation) (rate(foreshard_operation_duration_seconds_bucket{operation=~"get|put|insert|update|delete"}[5m])))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "1 % of the single-row operations on {{ $labels.table }} take longer than {{ $value }} s at the node"
          action: "foreshard top; event-loop delay and disk of the nodes"
      - alert: ForeshardOverloadForeseen
        expr: max by (node, horizon) (foreshard_node_overload_risk_ratio{horizon="long"}) > 0.2
        for: 10m
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.node }} is likely to exceed its capacity within the forecast horizon"
          action: "foreshard plan; foreshard advise"
      - alert: ForeshardForecastsOff
        expr: max by (table, horizon, level) (foreshard_forecast_coverage_ratio{level="0.95", horizon="long"}) < 0.85 and on (table, horizon) max by (table, horizon) (foreshard_forecast_matured_total) > 1000
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The p95 forecast of {{ $labels.table }} has a coverage of only {{ $value }}"
          action: "foreshard forecast {{ $labels.table }}"
      - alert: ForeshardHistoryStale
        expr: max by (forecaster) (foreshard_forecaster_stale_seconds) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The load history of {{ $labels.forecaster }} ended {{ $value }} s ago"
          action: "foreshard doctor"
      - alert: ForeshardMoveStalled
        expr: max(foreshard_move_oldest_seconds) > 3600 and max(foreshard_move_bytes_per_second) == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A move has been running for {{ $value }} s and is making no progress"
          action: "foreshard moves shows what the move is waiting for"
      - alert: ForeshardReplicationBehind
        expr: max by (table) (foreshard_replication_lag_records) > 1000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A replica of {{ $labels.table }} is {{ $value }} records behind"
          action: "foreshard verify {{ $labels.table }}; disk and event loop of its node"
      - alert: ForeshardEventLoopLate
        expr: max by (host) (foreshard_event_loop_delay_p99_seconds) > 0.2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.host }} has an event-loop delay of {{ $value }} s"
          action: "CPU of the machine; foreshard hot"
      - alert: ForeshardDiskFilling
        expr: max by (node) (foreshard_node_disk_free_bytes) < 2e9
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} has {{ $value }} bytes left on its disk"
          action: "Free disk space: JetStream stops writing on a full disk"
      - alert: ForeshardDiskFullSoon
        expr: min(foreshard_storage_full_seconds) < 7 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "A disk will be full in {{ $value | humanizeDuration }}"
          action: "Add nodes or enlarge the disks; foreshard advise"
      - alert: ForeshardStorageShort
        expr: max(foreshard_storage_bytes) > max(foreshard_storage_planned_bytes)
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The disks have too little room left for growth and for rebuilding a lost node"
          action: "Add nodes or enlarge the disks; foreshard advise"
      - alert: ForeshardBackupBehind
        expr: max by (backup) (foreshard_backup_lag_seconds) > 60
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The continuous backup {{ $labels.backup }} is {{ $value }} s behind"
          action: "foreshard doctor; is foreshard backup --continuous running?"
      - alert: ForeshardBackupGap
        expr: max by (backup) (foreshard_backup_gaps) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The continuous backup {{ $labels.backup }} cannot restore some times"
          action: "foreshard doctor lists them"
      - alert: ForeshardNatsServerDown
        expr: max by (server) (foreshard_nats_server_up) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "NATS server {{ $labels.server }} is down"
          action: "Restart or replace it; foreshard top shows each server"
      - alert: ForeshardSilent
        expr: absent(foreshard_build_info)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "No metrics: the supervisor has exited, or its dashboard is disabled"
          action: "Is npm start running?"
