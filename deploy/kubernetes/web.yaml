# The console and the HTTP API, at web.flotilla.svc:8379. They always require login: the pods start once the secret
# web-tokens exists (docs/operating/deployment.md).
apiVersion: v1
kind: Service
metadata:
  name: web
  labels: {app: flotilla-web}
spec:
  selector: {app: flotilla-web}
  ports:
    - {name: web, port: 8379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: web
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: flotilla-web}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 2
  selector:
    matchLabels: {app: flotilla-web}
  template:
    metadata:
      labels: {app: flotilla-web}
    spec:
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: flotilla-web}
      containers:
        - name: web
          image: flotilla
          command:
            - flotilla
            - web
            - --pd=pd-0.pd.flotilla.svc:2379,pd-1.pd.flotilla.svc:2379,pd-2.pd.flotilla.svc:2379
            - --listen=0.0.0.0:8379
            - --tokens=/tokens/tokens
          args: [--insecure]
          ports:
            - {name: web, containerPort: 8379}
          # A new pod gets requests once it has reached PD. It stays in the service during an outage of PD, which the
          # console then shows.
          startupProbe:
            httpGet: {path: /ready, port: web}
            periodSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet: {path: /health, port: web}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /health, port: web}
            periodSeconds: 10
            failureThreshold: 6
            timeoutSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 1Gi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: tokens, mountPath: /tokens, readOnly: true}
      volumes:
        - name: tokens
          secret: {secretName: web-tokens, defaultMode: 0440}
