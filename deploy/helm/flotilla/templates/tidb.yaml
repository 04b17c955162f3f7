{{- if .Values.tidb.replicas }}
{{- $hasPassword := include "flotilla.tidbPassword" . }}
# MySQL's clients connect to tidb.NAMESPACE.svc:4000.
apiVersion: v1
kind: Service
metadata:
  name: tidb
  labels: {app: flotilla-tidb}
spec:
  # TiDB's servers call each other by their own names.
  clusterIP: None
  selector: {app: flotilla-tidb}
  ports:
    - {name: mysql, port: 4000}
    - {name: status, port: 10080}
---
{{ include "flotilla.budget" (list . "tidb") }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: tidb
data:
  tidb.toml: |
    enable-telemetry = false
    {{- if include "flotilla.tls" . }}
    [security]
    cluster-ssl-ca = "/certs/ca.crt"
    cluster-ssl-cert = "/certs/tls.crt"
    cluster-ssl-key = "/certs/tls.key"
    cluster-verify-cn = ["flotilla-admin"]
    ssl-cert = "/certs/tls.crt"
    ssl-key = "/certs/tls.key"
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tidb
spec:
  serviceName: tidb
  replicas: {{ .Values.tidb.replicas }}
  selector:
    matchLabels: {app: flotilla-tidb}
  template:
    metadata:
      labels: {app: flotilla-tidb}
    spec:
      automountServiceAccountToken: false
      {{- include "flotilla.podSecurity" . | nindent 6 }}
      {{- include "flotilla.placement" (list . "tidb") | nindent 6 }}
      containers:
        - name: tidb
          image: {{ .Values.tidb.image }}
          workingDir: /tmp
          env:
            {{- include "flotilla.env" . | nindent 12 }}
          args:
            - --store=tikv
            - --path=$(FLOTILLA_PD)
            - --advertise-address=$(NAME).tidb.$(NAMESPACE).svc
            - --config=/config/tidb.toml
            {{- if $hasPassword }}
            - --initialize-sql-file=/root-password/init.sql
            {{- end }}
          ports:
            - {name: mysql, containerPort: 4000}
            - {name: status, containerPort: 10080}
          readinessProbe:
            tcpSocket: {port: mysql}
          resources:
            {{- toYaml .Values.tidb.resources | nindent 12 }}
          {{- include "flotilla.containerSecurity" . | nindent 10 }}
          volumeMounts:
            - {name: config, mountPath: /config}
            {{- if $hasPassword }}
            - {name: root-password, mountPath: /root-password, readOnly: true}
            {{- end }}
            {{- include "flotilla.mounts" . | nindent 12 }}
      volumes:
        - name: config
          configMap: {name: tidb}
        {{- if $hasPassword }}
        - name: root-password
          secret: {secretName: tidb-root, defaultMode: 0440, items: [{key: init.sql, path: init.sql}]}
        {{- end }}
        {{- include "flotilla.volumes" (list . "tidb") | nindent 8 }}
{{- end }}
