# deploy/helm/make-manifests generates this file.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pd
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: flotilla-pd}
---
# The members of PD. Clients in the cluster are given pd.NAMESPACE.svc:2379.
apiVersion: v1
kind: Service
metadata:
  name: pd
  labels: {app: flotilla-pd}
spec:
  clusterIP: None
  # Members have to find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {app: flotilla-pd}
  ports:
    - {name: client, port: 2379}
    - {name: status, port: 2381}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: pd
spec:
  serviceName: pd
  # The first three found the cluster, all at the same time. Further ones join, and so does one that has lost its volume.
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: flotilla-pd}
  template:
    metadata:
      labels: {app: flotilla-pd}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "2381"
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
            matchLabels: {app: flotilla-pd}
      containers:
        - name: pd
          image: flotilla:0.6.0
          imagePullPolicy: IfNotPresent
          env:
            - name: NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: FLOTILLA_PD
              value: pd-0.pd.$(NAMESPACE).svc:2379,pd-1.pd.$(NAMESPACE).svc:2379,pd-2.pd.$(NAMESPACE).svc:2379
          envFrom:
            - secretRef: {name: flotilla-backup, optional: true}
          command:
            - flotilla-pd
            - --name=$(NAME)
            - --listen=0.0.0.0:2379
            - --advertise=$(NAME).pd.$(NAMESPACE).svc:2379
            - --initial-cluster=pd-0=pd-0.pd.$(NAMESPACE).svc:2379,pd-1=pd-1.pd.$(NAMESPACE).svc:2379,pd-2=pd-2.pd.$(NAMESPACE).svc:2379
            - --join=$(FLOTILLA_PD)
            - --status-address=0.0.0.0:2381
            - --schedule.location-labels=host
            - --data-dir=/var/lib/flotilla/pd
          args:
            - --insecure
          ports:
            - {name: client, containerPort: 2379}
            - {name: status, containerPort: 2381}
          # There is no liveness probe: it would kill a member that is only slow, and others would take its load.
          readinessProbe:
            httpGet: {path: /ready, port: status, scheme: HTTP}
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 512Mi
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/flotilla}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
