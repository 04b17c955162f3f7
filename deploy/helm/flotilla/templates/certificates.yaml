{{- if .Values.tls.certManager.enabled }}
{{- $issuer := .Values.tls.certManager.issuerRef }}
{{- if not $issuer }}
{{- $issuer = dict "kind" "Issuer" "name" "flotilla" }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: flotilla-root
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: flotilla-ca
spec:
  isCA: true
  commonName: Flotilla CA
  secretName: flotilla-ca
  duration: 87600h
  # With the same key, the renewed authority still accepts the certificates of the old one.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {kind: Issuer, name: flotilla-root}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: flotilla
spec:
  ca: {secretName: flotilla-ca}
{{- end }}
{{- $names := dict "pd" "flotilla-pd" "store" "flotilla-store" "admin" "flotilla-admin" "client" "flotilla-client" "metrics" "flotilla-metrics" }}
{{- if .Values.web.tokensSecret }}{{ $_ := set $names "web" "flotilla-web" }}{{ end }}
{{- if .Values.tidb.replicas }}{{ $_ := set $names "tidb" "flotilla-admin" }}{{ end }}
{{- range .Values.users }}{{ $_ := set $names (print "user-" .name) .name }}{{ end }}
{{- range $role, $name := $names }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $role }}
spec:
  commonName: {{ $name | quote }}
  secretName: {{ $role }}-tls
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {{ toJson $issuer }}
  {{- if has $role (list "pd" "store" "web" "tidb") }}
  {{- $service := printf "%s.%s.svc" $role $.Release.Namespace }}
  usages: [digital signature, client auth, server auth]
  {{- $further := ternary $.Values.web.allowHosts (list (printf "*.%s.svc" $.Release.Namespace)) (eq $role "web") }}
  dnsNames: {{ concat (list $service (print "*." $service) "localhost") $further | toJson }}
  ipAddresses: [127.0.0.1]
  {{- else }}
  usages: [digital signature, client auth]
  {{- end }}
{{- end }}
{{- end }}
