# deploy/helm/make-manifests generates this file.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: store
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: flotilla-store}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: store-scripts
data:
  prepare-store: |
    #!/usr/bin/env bash
    # Runs before each start of a store. It must not keep a store from starting while PD or the API server is away.
    set -euo pipefail
    labels=/var/lib/flotilla/labels.toml
    if [[ -z ${ZONE_LABEL-} ]]; then
      echo "labels = [\"host=$NODE\"]" >"$labels"
    elif object=$(curl --silent --show-error --fail --max-time 10 --cacert /account/ca.crt \
      --header @<(echo "Authorization: Bearer $(</account/token)") "https://kubernetes.default.svc/api/v1/nodes/$NODE"); then
      zone=$(jq --raw-output '.metadata.labels[env.ZONE_LABEL] // ""' <<<"$object")
      [[ -n $zone ]] || { echo "node $NODE has no label $ZONE_LABEL: add it, or turn zones.enabled off" >&2; exit 1; }
      echo "labels = [\"zone=$zone\", \"host=$NODE\"]" >"$labels"
    else
      # A volume stays in its zone, so the last labels still hold.
      [[ -s $labels ]]
    fi
    # Kubernetes upgrades PD and the stores at the same time, but PD must be first. Its pod 0 is the last to restart.
    release=$(flotilla --version | awk 'NR == 1 { print $2 }')
    pd=("http://${FLOTILLA_PD%%,*}/pd/api/v1/status")
    if [[ -n ${FLOTILLA_CA-} ]]; then pd=("${pd[0]/http/https}" --cacert "$FLOTILLA_CA" --cert "$FLOTILLA_CERT" --key "$FLOTILLA_KEY"); fi
    is_pd_older() {
      curl --silent --fail --http1.1 --max-time 2 "${pd[@]}" | jq --exit-status --arg own "$release" \
        'def line: split(".")[:2] | map(tonumber); (.git_hash | line) < ($own | line)' >/dev/null
    }
    while ((SECONDS < 600)) && is_pd_older; do
      echo "waiting until PD runs release $release"
      sleep 2
    done
---
apiVersion: v1
kind: Service
metadata:
  name: store
  labels: {app: flotilla-store}
spec:
  clusterIP: None
  # A store must be resolvable before it is ready: it needs messages from its peers to become ready.
  publishNotReadyAddresses: true
  selector: {app: flotilla-store}
  ports:
    - {name: client, port: 20160}
    - {name: status, port: 20180}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: store
spec:
  serviceName: store
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: flotilla-store}
  template:
    metadata:
      labels: {app: flotilla-store}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "20180"
        prometheus.io/scheme: http
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: flotilla-store}
      initContainers:
        - name: prepare
          image: flotilla:0.6.0
          imagePullPolicy: IfNotPresent
          command: [bash, /scripts/prepare-store]
          env:
            - name: NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: FLOTILLA_PD
              value: pd-0.pd.$(NAMESPACE).svc:2379,pd-1.pd.$(NAMESPACE).svc:2379,pd-2.pd.$(NAMESPACE).svc:2379
            - name: NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 1Gi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: scripts, mountPath: /scripts}
            - {name: tmp, mountPath: /tmp}
      containers:
        - name: store
          image: flotilla:0.6.0
          imagePullPolicy: IfNotPresent
          env:
            - name: NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: FLOTILLA_PD
              value: pd-0.pd.$(NAMESPACE).svc:2379,pd-1.pd.$(NAMESPACE).svc:2379,pd-2.pd.$(NAMESPACE).svc:2379
          command:
            - flotilla-store
            - --config=/var/lib/flotilla/labels.toml
            - --pd=$(FLOTILLA_PD)
            - --listen=0.0.0.0:20160
            - --advertise=$(NAME).store.$(NAMESPACE).svc:20160
            - --status-address=0.0.0.0:20180
            - --data-dir=/var/lib/flotilla/store
            - --memory.budget=2048MiB
          args:
            - --insecure
          ports:
            - {name: client, containerPort: 20160}
            - {name: status, containerPort: 20180}
          # A store is ready once the next one can stop.
          readinessProbe:
            httpGet: {path: /ready, port: status, scheme: HTTP}
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 3Gi
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: scripts
          configMap: {name: store-scripts}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Gi}}
