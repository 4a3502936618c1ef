# For `promtool test rules`: the alerts that take too long to provoke in a real cluster.
rule_files: [../../../../deploy/observability/alerts.yaml]

tests:
  - name: one store keeps failing for half an hour, and another fails once
    interval: 1m
    input_series:
      - {series: 'geminga_store_failures_total{instance="a", store="main", operation="put"}', values: 0+1x30 30x30}
      - {series: 'geminga_store_failures_total{instance="a", store="main", operation="check"}', values: 0+1x30 30x30}
      - {series: 'geminga_store_failures_total{instance="a", store="other", operation="get"}', values: 0x4 1x55}
    alert_rule_test:
      - {alertname: GemingaObjectStoreFailing, eval_time: 10m}
      - alertname: GemingaObjectStoreFailing
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, store: main}
            exp_annotations:
              summary: The object store main keeps failing for the broker at a
              description: Offloading, backups and readers of old messages wait for it. The broker's log has its answers.
      - {alertname: GemingaObjectStoreFailing, eval_time: 45m}

  - name: one broker cannot offload for an hour and a half, and another fails once
    interval: 1m
    input_series:
      - {series: 'geminga_offload_failures_total{instance="a"}', values: 0+1x90 90x60}
      - {series: 'geminga_offload_failures_total{instance="b"}', values: 0x4 1x145}
    alert_rule_test:
      - {alertname: GemingaOffloadFailing, eval_time: 50m}
      - alertname: GemingaOffloadFailing
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: The broker at a cannot offload some ledgers
              description: They stay on the bookies, whose disks fill. offloadError in a topic's stats says why.
      - {alertname: GemingaOffloadFailing, eval_time: 130m}

  - name: hourly backups stop for three hours, and a cluster without a schedule has an old one
    interval: 1m
    input_series:
      - {series: 'geminga_backup_age_seconds{job="brokerd", instance="a"}', values: 0+60x180 0+60x20}
      - {series: 'geminga_backup_age_seconds{job="brokerd", instance="b"}', values: 0+60x180 0+60x20}
      - {series: 'geminga_backup_interval_seconds{job="brokerd", instance="a"}', values: 3600x200}
      - {series: 'geminga_backup_interval_seconds{job="brokerd", instance="b"}', values: 3600x200}
      - {series: 'geminga_backup_age_seconds{job="by-hand", instance="c"}', values: 86400+60x200}
      - {series: 'geminga_backup_interval_seconds{job="by-hand", instance="c"}', values: 0x200}
    alert_rule_test:
      - {alertname: GemingaBackupTooOld, eval_time: 125m}
      - alertname: GemingaBackupTooOld
        eval_time: 150m
        exp_alerts:
          - exp_labels: {severity: critical, job: brokerd}
            exp_annotations:
              summary: The newest backup is 2h 30m 0s old
              description: The overview of the console says why the last attempt has failed. geminga backup tries again.
      - {alertname: GemingaBackupTooOld, eval_time: 185m}
