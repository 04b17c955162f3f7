{{- if .Values.web.tokensSecret }}
# The console and the HTTP API, at web.NAMESPACE.svc:8379. They always require login, so the pods start once the secret
# with the tokens exists.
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
{{ include "flotilla.budget" (list . "web") }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: {{ .Values.web.replicas }}
  selector:
    matchLabels: {app: flotilla-web}
  template:
    metadata:
      labels: {app: flotilla-web}
    spec:
      automountServiceAccountToken: false
      {{- include "flotilla.podSecurity" . | nindent 6 }}
      {{- include "flotilla.placement" (list . "web") | nindent 6 }}
      containers:
        - name: web
          {{- include "flotilla.image" . | nindent 10 }}
          env:
            {{- include "flotilla.env" . | nindent 12 }}
          command:
            - flotilla
            - web
            - --listen=0.0.0.0:8379
            - --tokens=/tokens/tokens
            {{- range .Values.web.allowHosts }}
            - {{ print "--allow-host=" . | quote }}
            {{- end }}
          {{- if include "flotilla.tls" . }}
          args: [--https-cert=/https/tls.crt, --https-key=/https/tls.key]
          {{- else }}
          args: [--insecure]
          {{- end }}
          ports:
            - {name: web, containerPort: 8379}
          # A new pod gets requests once it has reached PD. It stays in the service during an outage of PD, which the
          # console then shows.
          startupProbe:
            httpGet: {path: /ready, port: web, scheme: {{ include "flotilla.scheme" . }}}
            periodSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet: {path: /health, port: web, scheme: {{ include "flotilla.scheme" . }}}
            periodSeconds: 5
          resources:
            {{- toYaml .Values.web.resources | nindent 12 }}
          {{- include "flotilla.containerSecurity" . | nindent 10 }}
          volumeMounts:
            - {name: tokens, mountPath: /tokens, readOnly: true}
            {{- include "flotilla.mounts" . | nindent 12 }}
            {{- if include "flotilla.tls" . }}
            - {name: https, mountPath: /https, readOnly: true}
            {{- end }}
      volumes:
        - name: tokens
          secret: {secretName: {{ .Values.web.tokensSecret }}, defaultMode: 0440}
        {{- include "flotilla.volumes" (list . "admin") | nindent 8 }}
        {{- if include "flotilla.tls" . }}
        - name: https
          secret: {secretName: web-tls, defaultMode: 0440}
        {{- end }}
{{- end }}
