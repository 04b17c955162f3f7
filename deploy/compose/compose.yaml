# A cluster of 3 PD members, 3 stores and the console in containers of this machine (docs/operating/deployment.md):
#
#   docker compose -f deploy/compose/compose.yaml up -d --build
#
# Settings are in .env. It has no TLS, which tls.yaml adds: any client that can reach its network,
# including this machine's users, may read and write everything.

x-server: &server
  image: ${FLOTILLA_IMAGE}
  # The service pd1 builds it. Services that build the same tag at once get in each other's way.
  pull_policy: never
  # For `docker compose exec pd1 flotilla status`, and for the stores.
  environment: &environment
    FLOTILLA_PD: pd1:2379,pd2:2379,pd3:2379
    SECURITY: --insecure
  restart: unless-stopped
  stop_grace_period: 30s
  logging: &logging
    driver: json-file
    options: {max-size: 50m, max-file: "3"}

x-pd: &pd
  <<: *server
  command:
    - sh
    - -c
    - >-
      exec flotilla-pd --name $$(hostname) --listen 0.0.0.0:2379 --advertise $$(hostname -i):2379
      --initial-cluster pd1=${FLOTILLA_NET}.11:2379,pd2=${FLOTILLA_NET}.12:2379,pd3=${FLOTILLA_NET}.13:2379
      --status-address 0.0.0.0:2381 --data-dir pd $$SECURITY 2>&1
  mem_limit: 1g
  cpus: 1

services:
  pd1:
    <<: *pd
    hostname: pd1
    pull_policy: if_not_present
    build:
      context: ../..
      dockerfile: deploy/compose/Dockerfile
      target: from-${FLOTILLA_FROM}
      args: {DEBIAN: "${FLOTILLA_DEBIAN:-bookworm}"}
    networks: {default: {ipv4_address: "${FLOTILLA_NET}.11"}}
    volumes: ["pd1:/var/lib/flotilla"]
    ports: ["127.0.0.1:${FLOTILLA_PD_PORT}:2379"]
  pd2:
    <<: *pd
    hostname: pd2
    networks: {default: {ipv4_address: "${FLOTILLA_NET}.12"}}
    volumes: ["pd2:/var/lib/flotilla"]
  pd3:
    <<: *pd
    hostname: pd3
    networks: {default: {ipv4_address: "${FLOTILLA_NET}.13"}}
    volumes: ["pd3:/var/lib/flotilla"]

  store:
    <<: *server
    scale: ${FLOTILLA_STORES}
    command: ["sh", "-c", "exec flotilla-scaled-store --pd $$FLOTILLA_PD $$SECURITY 2>&1"]
    # One for all: flotilla-scaled-store says how they share it.
    volumes: ["stores:/var/lib/flotilla"]
    mem_limit: ${FLOTILLA_STORE_MEMORY}
    cpus: ${FLOTILLA_STORE_CPUS}

  # The console and the HTTP API. Other containers can reach it, so it always requires login:
  #
  #   docker compose exec web flotilla web token create NAME --role admin
  web:
    <<: *server
    hostname: web
    environment:
      <<: *environment
      FLOTILLA_WEB_TOKENS: /var/lib/flotilla/tokens
    command:
      - sh
      - -ec
      - |
        if [ ! -e tokens ]; then flotilla web token create prometheus --role metrics >prometheus-token; fi
        exec flotilla web --listen 0.0.0.0:8379 $$SECURITY 2>&1
    networks: {default: {ipv4_address: "${FLOTILLA_NET}.20"}}
    volumes: ["web:/var/lib/flotilla"]
    ports: ["127.0.0.1:${FLOTILLA_WEB_PORT}:8379"]
    mem_limit: 1g
    cpus: 1

  # MySQL's protocol. Other containers can reach it, and the user root has no password until you set one:
  #
  #   mysql -h 127.0.0.1 -P 4000 -u root
  tidb:
    profiles: [tidb]
    image: ${FLOTILLA_TIDB_IMAGE}
    hostname: tidb
    command:
      - --store=tikv
      - --path=${FLOTILLA_NET}.11:2379,${FLOTILLA_NET}.12:2379,${FLOTILLA_NET}.13:2379
      - --advertise-address=${FLOTILLA_NET}.23
      - --config=/etc/tidb.toml
    # Compose then stops TiDB first, so that it can still give up its leases.
    depends_on: [pd1, pd2, pd3, store]
    networks: {default: {ipv4_address: "${FLOTILLA_NET}.23"}}
    volumes: ["./tidb.toml:/etc/tidb.toml:ro"]
    ports: ["127.0.0.1:${FLOTILLA_TIDB_PORT}:4000"]
    restart: unless-stopped
    stop_grace_period: 30s
    mem_limit: 4g
    logging: *logging

  prometheus:
    profiles: [monitoring]
    image: prom/prometheus:v2.53.4
    command:
      - --config.file=/etc/flotilla/monitoring/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --web.console.templates=/etc/flotilla/monitoring/consoles
      - --web.console.libraries=/usr/share/prometheus/console_libraries
    networks: {default: {ipv4_address: "${FLOTILLA_NET}.21"}}
    # The group flotilla, which may read its token for web and, with TLS, the key for metrics.
    group_add: ["10001"]
    volumes: ["../monitoring:/etc/flotilla/monitoring:ro", "prometheus:/prometheus", "web:/web:ro"]
    ports: ["127.0.0.1:${FLOTILLA_PROMETHEUS_PORT}:9090"]
    restart: unless-stopped
    mem_limit: 1g
    logging: *logging
  grafana:
    profiles: [monitoring]
    image: grafana/grafana:11.6.1
    environment:
      GF_PATHS_PROVISIONING: /etc/flotilla/monitoring/grafana/provisioning
    networks: {default: {ipv4_address: "${FLOTILLA_NET}.22"}}
    volumes: ["../monitoring:/etc/flotilla/monitoring:ro", "grafana:/var/lib/grafana"]
    ports: ["127.0.0.1:${FLOTILLA_GRAFANA_PORT}:3000"]
    restart: unless-stopped
    mem_limit: 512m
    logging: *logging

volumes:
  pd1:
  pd2:
  pd3:
  stores:
  web:
  prometheus:
  grafana:

networks:
  default:
    ipam:
      config:
        - subnet: ${FLOTILLA_NET}.0/24
          gateway: ${FLOTILLA_NET}.1
          # For the stores, and for what else joins without an address of its own.
          ip_range: ${FLOTILLA_NET}.64/26
