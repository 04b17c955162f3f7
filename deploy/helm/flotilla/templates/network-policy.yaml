{{- if .Values.networkPolicy.enabled }}
{{- /* Without TLS, the ports of the metrics also take changes. Only peers that have that right already may get them. */}}
{{- if not (include "flotilla.tls" .) }}
{{- $trusted := .Values.networkPolicy.clients | default list }}
{{- range dig "spec" "ingress" list (lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace "flotilla") }}
{{- $trusted = concat $trusted (.from | default list) }}
{{- end }}
{{- range .Values.networkPolicy.monitoring }}
{{- if not (has . $trusted) }}
{{- fail (printf "without TLS, the peer %s of networkPolicy.monitoring could change the cluster through the ports of the metrics: set tls.enabled, or also list it in networkPolicy.clients" (toJson .)) }}
{{- end }}
{{- end }}
{{- end }}
{{- $own := dict "key" "app" "operator" "In" "values" (list "flotilla-pd" "flotilla-store" "flotilla-web" "flotilla-tidb" "flotilla-admin" "flotilla-hook") }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: flotilla
spec:
  podSelector:
    matchExpressions: [{{ toJson $own }}]
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchExpressions: [{{ toJson $own }}]
    {{- with .Values.networkPolicy.clients }}
    - from: {{ toJson . }}
      ports: [{port: 2379}, {port: 20160}, {port: 8379}, {port: 4000}]
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - from: {{ toJson . }}
      ports: [{port: 2381}, {port: 20180}, {port: 8379}]
    {{- end }}
{{- end }}
