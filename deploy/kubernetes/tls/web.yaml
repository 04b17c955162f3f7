# deploy/helm/make-manifests generates this file.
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
            matchLabels: {app: flotilla-web}
      containers:
        - name: web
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
            - flotilla
            - web
            - --listen=0.0.0.0:8379
            - --tokens=/tokens/tokens
          args: [--https-cert=/https/tls.crt, --https-key=/https/tls.key]
          ports:
            - {name: web, containerPort: 8379}
          # A new pod gets requests once it has reached PD. It stays in the service during an outage of PD, which the
          # console then shows.
          startupProbe:
            httpGet: {path: /ready, port: web, scheme: HTTPS}
            periodSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet: {path: /health, port: web, scheme: HTTPS}
            periodSeconds: 5
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 100m
              memory: 128Mi
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: tokens, mountPath: /tokens, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            - {name: tls, mountPath: /certs, readOnly: true}
            - {name: https, mountPath: /https, readOnly: true}
      volumes:
        - name: tokens
          secret: {secretName: web-tokens, defaultMode: 0440}
        - {name: tmp, emptyDir: {}}
        - name: tls
          secret: {secretName: admin-tls, defaultMode: 0440}
        - name: https
          secret: {secretName: web-tls, defaultMode: 0440}
