# Scrapes the cluster of docs/operations/deploying.md. Paths are relative to this file.
rule_files: [alerts.yml]
scrape_configs:
  # The alert rules expect this job name.
  - job_name: holdfast
    scrape_interval: 5s
    scheme: https
    tls_config:
      ca_file: certs/ca.crt
    authorization:
      credentials_file: prometheus.token
    static_configs:
      - targets: ["holdfast-1:7501", "holdfast-2:7501", "holdfast-3:7501"]
