# A configuration for Prometheus that scrapes the systemd service. The image and the manifest for
# Kubernetes have port 4000. The alerts work at intervals of up to a minute, Prometheus's default.
rule_files: [beamlink-rules.yaml]
scrape_configs:
  # The node itself. This costs the members nothing.
  - job_name: beamlink
    static_configs:
      - targets: ["127.0.0.1:4364"]
  # The cluster's findings. Each scrape asks all members once.
  - job_name: beamlink-cluster
    metrics_path: /metrics/cluster
    static_configs:
      - targets: ["127.0.0.1:4364"]
