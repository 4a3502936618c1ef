# Dashboards and alerts rely on the names of the two jobs.
global:
  scrape_interval: 10s
  evaluation_interval: 10s
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: brokerd
    static_configs:
      - targets: ["broker-1:8080", "broker-2:8080"]
  - job_name: bookied
    static_configs:
      - targets: ["bookie-1:8000", "bookie-2:8000", "bookie-3:8000"]
