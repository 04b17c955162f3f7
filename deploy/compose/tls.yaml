# Mutual TLS for the cluster of compose.yaml (docs/operating/deployment.md):
#
#   docker compose -f deploy/compose/compose.yaml -f deploy/compose/tls.yaml up -d --build

x-server: &server
  depends_on: {certs: {condition: service_completed_successfully}}
  volumes: ["certs:/certs:ro"]

# For the flotilla command in the containers.
x-admin: &admin
  FLOTILLA_CA: /certs/ca.pem
  FLOTILLA_CERT: /certs/admin.pem
  FLOTILLA_KEY: /certs/admin-key.pem

x-pd: &pd
  <<: *server
  environment:
    <<: *admin
    SECURITY: --security.ca /certs/ca.pem --security.cert /certs/pd.pem --security.key /certs/pd-key.pem

services:
  # Creates a CA and certificates for every container address; each later `up` renews them and the
  # running servers reload them. The CA key belongs to root, and no server runs as root. Renewed keys
  # stay readable for the group if they were.
  certs:
    image: ${FLOTILLA_IMAGE}
    pull_policy: never
    hostname: certs
    # It needs no network, and must not take an address there that a store had.
    network_mode: none
    user: root
    working_dir: /certs
    volumes: ["certs:/certs"]
    command:
      - sh
      - -ec
      - |
        if [ -e ca.pem ]; then renew=--renew; fi
        shared=$$(find . -name '*-key.pem' -perm -g+r)
        flotilla cert --dir . $$renew --host pd1 --host pd2 --host pd3 --host web \
          $$(seq --format '--host ${FLOTILLA_NET}.%g' 11 127) >/dev/null
        chown flotilla:flotilla pd* store* client* admin* metrics* web* tidb*
        chmod g+r metrics-key.pem $$shared

  pd1: *pd
  pd2: *pd
  pd3: *pd
  store:
    <<: *server
    environment:
      <<: *admin
      SECURITY: --security.ca /certs/ca.pem --security.cert /certs/store.pem --security.key /certs/store-key.pem
  web:
    <<: *server
    environment:
      <<: *admin
      SECURITY: --https-cert /certs/web.pem --https-key /certs/web-key.pem

  # It runs as the user flotilla, which may read TiDB's key but not the CA's.
  tidb:
    depends_on: {certs: {condition: service_completed_successfully}}
    user: "10001:10001"
    working_dir: /tmp
    volumes: ["certs:/certs:ro", "./tidb-tls.toml:/etc/tidb.toml:ro"]

  prometheus:
    volumes:
      - certs:/certs:ro
      - ../monitoring/prometheus-tls.yml:/etc/flotilla/monitoring/prometheus.yml:ro

volumes:
  certs:
