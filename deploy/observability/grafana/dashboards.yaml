apiVersion: 1
providers:
  - name: geminga
    folder: Geminga
    type: file
    options: {path: /etc/grafana/dashboards}
