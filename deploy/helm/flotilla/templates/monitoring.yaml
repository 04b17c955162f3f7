{{- if .Values.monitoring.podMonitors }}
{{- $secret := include "flotilla.monitorSecret" . }}
{{- /* The alerts and dashboards select by these names of jobs. */}}
{{- range $job, $role := dict "pd" "pd" "store" "store" "region" "store" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: flotilla-{{ $job }}
  labels: {{ toJson $.Values.monitoring.labels }}
spec:
  selector:
    matchLabels: {app: flotilla-{{ $role }}}
  podMetricsEndpoints:
    - port: status
      path: {{ ternary "/metrics/regions" "/metrics" (eq $job "region") }}
      relabelings:
        - {targetLabel: job, replacement: flotilla-{{ $job }}}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if include "flotilla.tls" $ }}
      scheme: https
      tlsConfig:
        serverName: {{ $role }}-0.{{ include "flotilla.domain" (list $ $role) | replace "$(NAMESPACE)" $.Release.Namespace }}
        ca: {secret: {name: {{ $secret }}, key: ca.crt}}
        cert: {secret: {name: {{ $secret }}, key: tls.crt}}
        keySecret: {name: {{ $secret }}, key: tls.key}
      {{- end }}
{{- end }}
{{- end }}
{{- with .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: flotilla
  labels: {{ toJson $.Values.monitoring.labels }}
spec:
  {{- nindent 2 . }}
{{- end }}
