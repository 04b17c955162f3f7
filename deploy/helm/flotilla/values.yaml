# docs/operating/kubernetes.md explains these values. A namespace holds one cluster.

image:
  repository: flotilla
  # Empty: the chart's version.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# An upgrade keeps the way back open until this names the new release, such as "0.6.0".
clusterVersion: ""

pd:
  # 3 or 5.
  replicas: 3
  storage: 10Gi
  # Empty: the default class.
  storageClass: ""
  resources:
    requests: {cpu: 500m, memory: 512Mi}
    limits: {memory: 2Gi}
  # Options of flotilla-pd, such as {schedule.max-store-down-time: 10m}.
  options: {}
  nodeSelector: {}
  tolerations: []

store:
  replicas: 3
  storage: 100Gi
  storageClass: ""
  # Half of the memory limit becomes memory.budget; the rest is for the page cache. cpu.budget follows a CPU limit.
  resources:
    requests: {cpu: "1", memory: 3Gi}
    limits: {memory: 4Gi}
  # Options of flotilla-store, such as {log.format: json}.
  options: {}
  nodeSelector: {}
  tolerations: []

# A lower number of replicas is refused unless this names each pod that goes, such as [store-3, store-4]. Their data are
# moved to the other servers, and their volume claims are deleted.
deleteVolumes: []

# Each PD member and store gets a Service of its own, such as store-0.NAMESPACE.svc. Without one it is
# store-0.store.NAMESPACE.svc, and cached answers of DNS delay requests after each restart.
stableAddresses: true

# preferred or required: whether two stores, or two PD members, may share a node.
spread: preferred

zones:
  # Spreads pods and replicas over zones. Stores read their node's label, for which the chart creates a ClusterRole.
  enabled: false
  nodeLabel: topology.kubernetes.io/zone

web:
  # The console and the HTTP API run if this names a secret with the file `tokens`.
  tokensSecret: ""
  replicas: 2
  # Public names, as of an Ingress.
  allowHosts: []
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 1Gi}

tls:
  # true or false. Unset: a new cluster gets TLS, and one that exists stays as it is.
  # A job makes the secrets pd-tls, store-tls, admin-tls, client-tls, metrics-tls, web-tls and tidb-tls, and user-NAME-tls
  # for each user, unless you have created your own.
  enabled: null
  certManager:
    # cert-manager then makes these secrets instead.
    enabled: false
    # Such as {kind: ClusterIssuer, name: internal}. Empty: the chart creates an authority of its own.
    issuerRef: {}

# Each upgrade creates what is missing of these two lists. It deletes nothing, and refuses another partitioning
# for a keyspace that exists. It switches history only where `history` is set.
keyspaces: []
# - name: orders
#   partitioning: hash
users: []
# - name: shop
#   grants:
#     - {right: write, keyspace: orders}
#     - {right: read, keyspace: DEFAULT, prefix: prices/}

encryption:
  # Servers encrypt their disks if this names a secret with the master key in the file `key`.
  keySecret: ""

backup:
  # s3://BUCKET/PREFIX, or a directory below /backups. Empty: no scheduled backups.
  location: ""
  every: 1d
  at: "00:00"
  keep: 14
  # Keeps a log too, to restore any second.
  log: false
  # It has AWS_ACCESS_KEY_ID and the other variables for S3, and need not exist.
  credentialsSecret: flotilla-backup
  # Backups are encrypted if this names a secret with the file `key`.
  keySecret: ""
  # With encrypted disks, backups need a key unless this is true.
  unencrypted: false
  # A claim that pods on several nodes can mount, at /backups.
  claim: ""

tidb:
  # They serve MySQL's protocol at tidb:4000. The password of root is in the secret tidb-root.
  replicas: 0
  image: pingcap/tidb:v7.5.0
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {memory: 4Gi}

monitoring:
  # For the Prometheus Operator. Pods have the annotations prometheus.io/* in any case. With TLS it needs metrics-tls.
  podMonitors: false
  # For its PrometheusRule: --set-file monitoring.rules=deploy/monitoring/rules.yml
  rules: ""
  # Those by which Prometheus selects both.
  labels: {}

networkPolicy:
  enabled: false
  # The peers that may connect, as in a NetworkPolicy's `from`.
  clients:
    - podSelector: {}
  # The peers that may read metrics. Without TLS those ports also take changes, so each peer must be among the clients.
  monitoring: []
