# Rules for Prometheus: https://prometheus.io/docs/prometheus/latest/configuration/alerting_rules/
# The rules assume that all nodes of a cluster are scraped as one `job` whose name starts with huffleraft.
groups:
  - name: huffleraft
    rules:
      - alert: HuffleraftNodeDown
        expr: up{job=~"huffleraft.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not responding; read its exit code before you replace it"
      - alert: HuffleraftNoLeader
        expr: max by (job) (huffleraft_leader_known) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader: nothing can be written"
      - alert: HuffleraftStateDiverged
        expr: max by (job) (huffleraft_diverged_members) > 0
        labels: {severity: critical}
        annotations:
          summary: "members of {{ $labels.job }} hold different states; run huffleraft cluster status"
      - alert: HuffleraftPeerRefused
        expr: max_over_time(huffleraft_refused_peers[1m]) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses a peer, or is refused; run huffleraft cluster status"
      - alert: HuffleraftSeveralClusters
        expr: count by (job) (count by (job, cluster_id) (huffleraft_info)) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the nodes of {{ $labels.job }} belong to {{ $value }} clusters; keep every data directory"
      - alert: HuffleraftDiskFull
        # A nearly full disk accepts a write now and then, which must not reset the alert.
        expr: max_over_time(huffleraft_disk_full[2m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write to its disk; free space or inodes, or raise its quota"
      - alert: HuffleraftDiskStalled
        expr: huffleraft_disk_stalled > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.instance }} hangs, or its path fails; run huffleraft cluster status"
      - alert: HuffleraftDiskSlow
        expr: max_over_time(huffleraft_disk_slow[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} is slow"
      - alert: HuffleraftLogLinesDropped
        expr: increase(huffleraft_log_lines_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write its log lines; check their reader"
      - alert: HuffleraftNodeCutOff
        expr: huffleraft_leader_known == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no known leader"
      - alert: HuffleraftNodeBehind
        # The indexes of different clusters cannot be compared.
        expr: >
          max by (job) (huffleraft_commit_index)
          - on (job) group_right () huffleraft_applied_index > 10000
          unless on (job) count by (job) (count by (job, cluster_id) (huffleraft_info)) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} entries behind its cluster"
      - alert: HuffleraftLeaderChanges
        expr: max by (job) (increase(huffleraft_leader_changes_total[1h])) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} had {{ $value | humanize }} new leaders within an hour"
      - alert: HuffleraftRequestsFail
        expr: >
          sum by (job) (rate(huffleraft_http_requests_total{operation!="other", status=~"5.."}[5m]))
          / sum by (job) (rate(huffleraft_http_requests_total{operation!="other"}[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} fails {{ $value | humanizePercentage }} of its key reads and writes"
      - alert: HuffleraftWritesSlow
        expr: >
          histogram_quantile(0.99, sum by (job, le) (
          rate(huffleraft_http_request_seconds_bucket{operation="set"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the slowest 1% of writes to {{ $labels.job }} take over {{ $value | humanizeDuration }}"
      - alert: HuffleraftCertificateEnds
        expr: huffleraft_certificate_expires_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "the certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
