# The stores. Add more with `kubectl scale`; drain the last ones before removal: docs/operating/deployment.md.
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
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: store
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: flotilla-store}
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
    spec:
      terminationGracePeriodSeconds: 30
      securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: flotilla-store}
      containers:
        - name: store
          image: flotilla
          env:
            - name: NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          command:
            - flotilla-store
            - --pd=pd-0.pd.flotilla.svc:2379,pd-1.pd.flotilla.svc:2379,pd-2.pd.flotilla.svc:2379
            - --listen=0.0.0.0:20160
            - --advertise=$(NAME).store.flotilla.svc:20160
            - --status-address=0.0.0.0:20180
            - --data-dir=/var/lib/flotilla/store
            - --labels=host=$(NODE)
            - --memory.budget=2GiB
          args: [--insecure]
          ports:
            - {name: client, containerPort: 20160}
            - {name: status, containerPort: 20180}
          startupProbe:
            httpGet: {path: /health, port: status}
            periodSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet: {path: /ready, port: status}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /health, port: status}
            periodSeconds: 10
            failureThreshold: 6
            timeoutSeconds: 5
          resources:
            requests: {cpu: "1", memory: 3Gi}
            limits: {memory: 4Gi}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Gi}}
