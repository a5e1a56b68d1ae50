# For `promtool test rules`: which alerts of docs/operate/alerts.yml fire for an unhealthy cluster.
rule_files: [../../../../docs/operate/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="huffleraft", instance="n1"}', values: "1x30"}
      - {series: 'up{job="huffleraft", instance="n2"}', values: "0x30"}
      - {series: 'huffleraft_commit_index{job="huffleraft", instance="n1"}', values: "50000x30"}
      - {series: 'huffleraft_applied_index{job="huffleraft", instance="n1"}', values: "50000x30"}
      - {series: 'huffleraft_applied_index{job="huffleraft", instance="n3"}', values: "7x30"}
      - {series: 'huffleraft_leader_known{job="huffleraft", instance="n1"}', values: "1x30"}
      - {series: 'huffleraft_leader_known{job="huffleraft", instance="n3"}', values: "0x30"}
      - {series: 'huffleraft_leader_known{job="huffleraft-b", instance="n9"}', values: "0x30"}
      # n3 responds to /readyz that it is not ready, which fails no client's request.
      - {series: 'huffleraft_http_requests_total{job="huffleraft", instance="n3", operation="other", status="503"}', values: "0+60x30"}
      - {series: 'huffleraft_http_requests_total{job="huffleraft", instance="n1", operation="get", status="200"}', values: "0+60x30"}
      - {series: 'huffleraft_http_requests_total{job="huffleraft-b", instance="n9", operation="set", status="503"}', values: "0+60x30"}
      - {series: 'huffleraft_http_requests_total{job="huffleraft-b", instance="n9", operation="get", status="200"}', values: "0+60x30"}
      - {series: 'huffleraft_diverged_members{job="huffleraft", instance="n1"}', values: "0x5 1x5 0x20"}
      - {series: 'huffleraft_diverged_members{job="huffleraft", instance="n3"}', values: "0x30"}
      - {series: 'huffleraft_disk_full{job="huffleraft", instance="n1"}', values: "0x30"}
      - {series: 'huffleraft_disk_full{job="huffleraft", instance="n3"}', values: "0x4 1 0 1 0 1 0x20"}
      - {series: 'huffleraft_refused_peers{job="huffleraft", instance="n3"}', values: "0x4 1x10 0x15"}
      - {series: 'huffleraft_disk_stalled{job="huffleraft", instance="n3"}', values: "0x4 1x10 0x15"}
      - {series: 'huffleraft_disk_slow{job="huffleraft", instance="n3"}', values: "0x4 1x10 0x15"}
      - {series: 'huffleraft_log_lines_dropped_total{job="huffleraft", instance="n3"}', values: "0x4 9x25"}
    alert_rule_test:
      - alertname: HuffleraftPeerRefused
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: huffleraft, instance: n3}
            exp_annotations: {summary: "n3 refuses a peer, or is refused; run huffleraft cluster status"}
      - {alertname: HuffleraftPeerRefused, eval_time: 25m, exp_alerts: []}
      - alertname: HuffleraftDiskStalled
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: huffleraft, instance: n3}
            exp_annotations: {summary: "the disk of n3 hangs, or its path fails; run huffleraft cluster status"}
      - {alertname: HuffleraftDiskStalled, eval_time: 25m, exp_alerts: []}
      - alertname: HuffleraftDiskSlow
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: huffleraft, instance: n3}
            exp_annotations: {summary: "the disk of n3 is slow"}
      - {alertname: HuffleraftDiskSlow, eval_time: 25m, exp_alerts: []}
      - alertname: HuffleraftLogLinesDropped
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: huffleraft, instance: n3}
            exp_annotations: {summary: "n3 cannot write its log lines; check their reader"}
      - {alertname: HuffleraftLogLinesDropped, eval_time: 25m, exp_alerts: []}
      - {alertname: HuffleraftDiskFull, eval_time: 4m, exp_alerts: []}
      - alertname: HuffleraftDiskFull
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, job: huffleraft, instance: n3}
            exp_annotations: {summary: "n3 cannot write to its disk; free space or inodes, or raise its quota"}
      - {alertname: HuffleraftDiskFull, eval_time: 13m, exp_alerts: []}
      - alertname: HuffleraftStateDiverged
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: critical, job: huffleraft}
            exp_annotations: {summary: "members of huffleraft hold different states; run huffleraft cluster status"}
      - {alertname: HuffleraftStateDiverged, eval_time: 13m, exp_alerts: []}
      - alertname: HuffleraftNodeDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: huffleraft, instance: n2}
            exp_annotations: {summary: n2 is not responding; read its exit code before you replace it}
      - alertname: HuffleraftNodeBehind
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: huffleraft, instance: n3}
            exp_annotations: {summary: n3 is 49993 entries behind its cluster}
      - alertname: HuffleraftNoLeader
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: huffleraft-b}
            exp_annotations: {summary: "huffleraft-b has no leader: nothing can be written"}
      - alertname: HuffleraftRequestsFail
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: huffleraft-b}
            exp_annotations: {summary: "huffleraft-b fails 50% of its key reads and writes"}
  # n3 was restored from a backup, and leads a separate cluster.
  - interval: 1m
    input_series:
      - {series: 'huffleraft_info{job="huffleraft", instance="n1", cluster_id="a"}', values: "1x30"}
      - {series: 'huffleraft_info{job="huffleraft", instance="n2", cluster_id="a"}', values: "1x30"}
      - {series: 'huffleraft_info{job="huffleraft", instance="n3", cluster_id="b"}', values: "1x12 stale"}
      - {series: 'huffleraft_applied_index{job="huffleraft", instance="n1"}', values: "7x30"}
      - {series: 'huffleraft_commit_index{job="huffleraft", instance="n3"}', values: "5000000000x12 stale"}
    alert_rule_test:
      - alertname: HuffleraftSeveralClusters
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: huffleraft}
            exp_annotations: {summary: "the nodes of huffleraft belong to 2 clusters; keep every data directory"}
      - {alertname: HuffleraftSeveralClusters, eval_time: 20m, exp_alerts: []}
      - {alertname: HuffleraftNodeBehind, eval_time: 10m, exp_alerts: []}
