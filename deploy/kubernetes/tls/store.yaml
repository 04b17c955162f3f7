# deploy/helm/make-manifests generates this file.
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
        prometheus.io/scheme: https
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
            - {name: FLOTILLA_CA, value: /certs/ca.crt}
            - {name: FLOTILLA_CERT, value: /certs/tls.crt}
            - {name: FLOTILLA_KEY, value: /certs/tls.key}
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
            - {name: tls, mountPath: /certs, readOnly: true}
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
            - {name: FLOTILLA_CA, value: /certs/ca.crt}
            - {name: FLOTILLA_CERT, value: /certs/tls.crt}
            - {name: FLOTILLA_KEY, value: /certs/tls.key}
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
            - --security.ca=/certs/ca.crt
            - --security.cert=/certs/tls.crt
            - --security.key=/certs/tls.key
          ports:
            - {name: client, containerPort: 20160}
            - {name: status, containerPort: 20180}
          # A store is ready once the next one can stop.
          readinessProbe:
            httpGet: {path: /ready, port: status, scheme: HTTPS}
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
            - {name: tls, mountPath: /certs, readOnly: true}
      volumes:
        - name: scripts
          configMap: {name: store-scripts}
        - {name: tmp, emptyDir: {}}
        - name: tls
          secret: {secretName: store-tls, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Gi}}
