# What Prometheus asks of a Flotilla cluster, found by DNS: the names are those of deploy/compose.
# Elsewhere put your own names, or static_configs with host:port of each status address, in their place.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - rules.yml

scrape_configs:
  - job_name: flotilla-store
    dns_sd_configs:
      - names: [store]
        type: A
        port: 20180

  - job_name: flotilla-pd
    dns_sd_configs:
      - names: [pd1, pd2, pd3]
        type: A
        port: 2381

  # Its metrics need a token: flotilla web token create prometheus --role metrics
  - job_name: flotilla-web
    authorization: {credentials_file: /web/prometheus-token}
    dns_sd_configs:
      - names: [web]
        type: A
        port: 8379

  # Some ten series for each replica of a region, which the dashboard "one region" shows; leave it out where
  # there are very many.
  - job_name: flotilla-region
    metrics_path: /metrics/regions
    scrape_interval: 30s
    dns_sd_configs:
      - names: [store]
        type: A
        port: 20180
