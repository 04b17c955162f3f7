# deploy/helm/make-manifests generates this file.
# For `kubectl exec deploy/admin -- flotilla status`. With TLS, it has the administrator's certificate.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: admin
spec:
  selector:
    matchLabels: {app: flotilla-admin}
  template:
    metadata:
      labels: {app: flotilla-admin}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: admin
          image: flotilla:0.6.0
          imagePullPolicy: IfNotPresent
          command: [sleep, infinity]
          workingDir: /tmp
          env:
            - name: NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: FLOTILLA_PD
              value: pd-0.pd.$(NAMESPACE).svc:2379,pd-1.pd.$(NAMESPACE).svc:2379,pd-2.pd.$(NAMESPACE).svc:2379
          envFrom:
            - secretRef: {name: flotilla-backup, optional: true}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 1Gi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
