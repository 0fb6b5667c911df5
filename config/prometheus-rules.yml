# Alerting rules for Prometheus: list this file under `rule_files`. WeirNodeDown expects the scrape job to be named weir.
groups:
  - name: weirhouse
    rules:
      - alert: WeirNodeDown
        expr: up{job="weir"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          description: "Run `weir status`, and read that node's log."

      - alert: WeirNoLeader
        expr: weir_cluster_has_leader == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader, so it takes no writes."
          description: "Run `weir status`, and bring back a majority of the nodes."

      - alert: WeirNodeUnreachable
        expr: weir_cluster_node_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach {{ $labels.node }}."
          description: "Check that node and the network between the two."

      - alert: WeirNodeLags
        expr: max by (job, node) (weir_cluster_node_lag_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} is {{ $value | humanizeDuration }} behind the leader."
          description: "Check its disk, CPU and network."

      - alert: WeirFrequentElections
        expr: max by (job) (increase(weir_cluster_elections_total[15m])) > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The leader has changed more than five times in 15 minutes."
          description: "The Cluster screen gives the reason for each election."

      - alert: WeirDiskFull
        expr: weir_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full, and events are refused."
          description: "Free space, drop what you do not need, or lower RETAIN or MAX. sys.streams and sys.views show the sizes."

      - alert: WeirDiskFilling
        expr: predict_linear(weir_disk_free_bytes[6h], 24 * 3600) < 0 and weir_disk_free_bytes offset 1h
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day."
          description: "Add space, drop what you do not need, or lower RETAIN or MAX. sys.streams and sys.views show the sizes."

      - alert: WeirOverloaded
        expr: rate(weir_requests_turned_away_total[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps refusing events with 503."
          description: "Find the busiest key in sys.usage, and give it a rate limit."

      - alert: WeirQueriesLag
        expr: histogram_quantile(0.99, rate(weir_query_lag_seconds_bucket[5m])) > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "On {{ $labels.instance }}, events take {{ $value | humanizeDuration }} to reach queries."
          description: "Look for a slow view with SHOW VIEWS."

      - alert: WeirDeadLetters
        expr: |
          max by (job, stream) (rate(weir_stream_events_total{result="dead_lettered"}[5m]))
            / max by (job, stream) (sum without (result) (rate(weir_stream_events_total[5m]))) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Stream {{ $labels.stream }} rejects {{ $value | humanizePercentage }} of its events."
          description: "The Dead letters screen gives the reasons."

      - alert: WeirLateEvents
        expr: max by (job) (rate(weir_late_events_total[5m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Events keep arriving too late for their windows."
          description: "Find the view in sys.views, and raise its LATENESS or the stream's DELAY."

      - alert: WeirConsumerLags
        expr: |
          max by (job, group, stream) (weir_group_lag_events) > 10000
            and max by (job, group, stream) (deriv(weir_group_lag_events[10m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} is {{ $value | humanize }} events behind on {{ $labels.stream }}, and falling further."
          description: "Run `weir group info {{ $labels.group }}`."

      - alert: WeirSinkDown
        expr: max by (job, sink) (weir_sink_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Sink {{ $labels.sink }} is not running."
          description: "sys.sinks has its error."

      - alert: WeirSinkLags
        expr: max by (job, sink) (weir_sink_lag_seconds) > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Sink {{ $labels.sink }} is {{ $value | humanizeDuration }} behind."
          description: "Check its target, and sys.sinks. Raise this threshold for a sink with a longer EVERY."

      - alert: WeirSinkDeadLetters
        expr: max by (job, sink) (weir_sink_dead_letters) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The target of sink {{ $labels.sink }} has refused {{ $value }} rows."
          description: "sys.sink_dead_letters says why. Correct the target, then run weir sink resend."

      - alert: WeirSourceDown
        expr: max by (job, source) (weir_source_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Source {{ $labels.source }} is not running."
          description: "sys.sources has its error."

      - alert: WeirSourceLags
        expr: max by (job, source) (weir_source_lag_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Source {{ $labels.source }} is {{ $value | humanizeDuration }} behind."
          description: "Check the system that it reads, and sys.sources."

      - alert: WeirSourceHoldsWal
        expr: max by (job, source) (weir_source_slot_bytes > weir_source_slot_limit_bytes)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "PostgreSQL keeps much WAL for source {{ $labels.source }}."
          description: "Its disk can fill. Resume or drop the source, or end the oldest transaction in PostgreSQL."

      - alert: WeirSinkWillMissEvents
        expr: max by (job, sink) (weir_sink_retain_used_ratio) > 0.5
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The backlog of sink {{ $labels.sink }} has used {{ $value | humanizePercentage }} of its stream's retention."
          description: "Repair the sink, or raise RETAIN or MAX."

      - alert: WeirArchiveFailing
        expr: max by (job) (weir_archive_failing) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "New events are not backed up, because uploads to the archive fail."
          description: "sys.archive has the error."

      - alert: WeirArchiveLags
        expr: max by (job) (weir_archive_lag_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The archive is {{ $value | humanizeDuration }} behind."
          description: "Check its connection, and sys.archive."

      - alert: WeirArchiveGap
        expr: increase(weir_archive_gaps_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The archive has a gap, so some moments cannot be restored."
          description: "`weir archive ls` lists it. Raise storage.wal_keep to outlast longer outages."

      - alert: WeirOnHold
        expr: max by (job, shard) (weir_cluster_shard_held) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} is on hold after a restore, and takes no events."
          description: "Check its data, and run `weir archive resume` against one of its nodes."

      - alert: WeirSyslogDropped
        expr: increase(weir_tcp_dropped_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Listener {{ $labels.listener }} of {{ $labels.instance }} drops messages."
          description: "The log line tcp_dropped says why."

      - alert: WeirKeyThrottled
        expr: sum by (job, key) (rate(weir_key_throttled_total[2m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Key {{ $labels.key }} keeps reaching its rate limit."
          description: "Check the sender, or raise the limit."

      - alert: WeirKeysRefused
        expr: sum by (job) (rate(weir_auth_failures_total[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "More than one request a second is refused for its key."
          description: "sys.audit has the addresses."

      - alert: WeirCertificateExpires
        expr: weir_tls_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in less than a week."
          description: "Replace its files; the server notices them."

      - alert: WeirClockJumped
        expr: weir_append_clock_alert == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} has jumped, so nothing expires."
          description: "Check its time service."

      - alert: WeirAlertFiring
        expr: max by (job, alert) (weir_alerts_firing) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Weirhouse's own alert {{ $labels.alert }} is firing."
          description: "SHOW ALERTS has its message."

      - alert: WeirAlertsUndelivered
        expr: max by (job) (weir_alert_messages_waiting) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Messages of Weirhouse's own alerts do not reach their webhook."
          description: "SHOW ALERTS has the delivery error."
