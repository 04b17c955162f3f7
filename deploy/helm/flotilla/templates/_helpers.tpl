{{- define "flotilla.image" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{- /* It is empty without TLS. Unless tls.enabled is set, a cluster that exists stays as it is, and a new one gets TLS. */}}
{{- define "flotilla.tls" -}}
{{- if not (kindIs "bool" .Values.tls.enabled) }}
{{- $known := dict }}
{{- range list "StatefulSet/pd" "StatefulSet/store" "Deployment/admin" }}
{{- if not $known }}{{ $known = lookup "apps/v1" (dir .) $.Release.Namespace (base .) }}{{ end }}
{{- end }}
{{- /* All templates share the values, so Kubernetes is asked only once. */}}
{{- $_ := set .Values.tls "enabled" (or (empty $known) (contains "FLOTILLA_CA" (toJson $known.spec))) }}
{{- end }}
{{- if .Values.tls.enabled }}true{{ end }}
{{- end }}

{{- /* It is empty if TiDB runs without the secret tidb-root. Only its very first start would use that. */}}
{{- define "flotilla.tidbPassword" -}}
{{- if .Values.tidb.replicas }}
{{- $known := lookup "apps/v1" "StatefulSet" .Release.Namespace "tidb" }}
{{- if or (empty $known) (contains "tidb-root" (toJson $known.spec)) }}true{{ end }}
{{- end }}
{{- end }}

{{- /* The secret of the PodMonitors. Those that have a client's keep it until metrics-tls exists: by then all servers know that role. */}}
{{- define "flotilla.monitorSecret" -}}
{{- $known := lookup "monitoring.coreos.com/v1" "PodMonitor" .Release.Namespace "flotilla-pd" }}
{{- $keeps := and (contains "client-tls" (toJson $known.spec)) (empty (lookup "v1" "Secret" .Release.Namespace "metrics-tls")) }}
{{- ternary "client-tls" "metrics-tls" $keeps }}
{{- end }}

{{- /* The metadata of an account, role or binding for jobs. It takes a list of its name and the events of the jobs. */}}
{{- define "flotilla.hookRights" -}}
metadata:
  name: {{ first . }}
  annotations:
    helm.sh/hook: {{ last . }}
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{- /* The founders. Members that join later are found through them. */}}
{{- define "flotilla.pdAddresses" -}}
{{- $domain := include "flotilla.domain" (list . "pd") -}}
pd-0.{{ $domain }}:2379,pd-1.{{ $domain }}:2379,pd-2.{{ $domain }}:2379
{{- end }}

{{- define "flotilla.scheme" -}}
HTTP{{ if include "flotilla.tls" . }}S{{ end }}
{{- end }}

{{- /* With flotilla.containerSecurity, it meets the Pod Security level `restricted`. */}}
{{- define "flotilla.podSecurity" -}}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "flotilla.containerSecurity" -}}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{- /* Of containers that only run the command. */}}
{{- define "flotilla.smallResources" -}}
resources:
  requests: {cpu: 10m, memory: 64Mi}
  limits: {memory: 1Gi}
{{- end }}

{{- /* The variables with which `flotilla` reaches the cluster, with the certificate in /certs. */}}
{{- define "flotilla.env" -}}
- name: NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
- name: FLOTILLA_PD
  value: {{ include "flotilla.pdAddresses" . }}
{{- if include "flotilla.tls" . }}
- {name: FLOTILLA_CA, value: /certs/ca.crt}
- {name: FLOTILLA_CERT, value: /certs/tls.crt}
- {name: FLOTILLA_KEY, value: /certs/tls.key}
{{- end }}
{{- end }}

{{- define "flotilla.mounts" -}}
- {name: tmp, mountPath: /tmp}
{{- if include "flotilla.tls" . }}
- {name: tls, mountPath: /certs, readOnly: true}
{{- end }}
{{- end }}

{{- /* PD makes the backups, and the command needs the same access to them. */}}
{{- define "flotilla.backupEnv" -}}
envFrom:
  - secretRef: {name: {{ .Values.backup.credentialsSecret }}, optional: true}
{{- end }}

{{- define "flotilla.backupMounts" -}}
{{- if .Values.backup.keySecret }}
            - {name: backup-key, mountPath: /backup-key, readOnly: true}
{{- end }}
{{- if .Values.backup.claim }}
            - {name: backups, mountPath: /backups}
{{- end }}
{{- end }}

{{- define "flotilla.backupVolumes" -}}
{{- with .Values.backup.keySecret }}
        - name: backup-key
          secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- with .Values.backup.claim }}
        - name: backups
          persistentVolumeClaim: {claimName: {{ . }}}
{{- end }}
{{- end }}

{{- /* The following ones take a list of the root and a role, such as "store". */}}

{{- /* What follows the name of a pod in its address. */}}
{{- define "flotilla.domain" -}}
{{ if not (first .).Values.stableAddresses }}{{ last . }}.{{ end }}$(NAMESPACE).svc
{{- end }}

{{- define "flotilla.volumes" -}}
{{- $root := first . -}}
- {name: tmp, emptyDir: {}}
{{- if include "flotilla.tls" $root }}
- name: tls
  secret: {secretName: {{ last . }}-tls, defaultMode: 0440}
{{- end }}
{{- end }}

{{- define "flotilla.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ last . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: flotilla-{{ last . }}}
{{- end }}

{{- define "flotilla.placement" -}}
{{- $values := (first .).Values -}}
{{- $role := last . -}}
{{- $own := get $values $role -}}
topologySpreadConstraints:
  {{- range compact (list "kubernetes.io/hostname" (ternary $values.zones.nodeLabel "" $values.zones.enabled)) }}
  - maxSkew: 1
    topologyKey: {{ . }}
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {app: flotilla-{{ $role }}}
  {{- end }}
{{- if and (eq $values.spread "required") (has $role (list "pd" "store")) }}
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {app: flotilla-{{ $role }}}
{{- end }}
{{- with $own.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with $own.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "flotilla.serverArguments" -}}
{{- $values := (first .).Values -}}
args:
  {{- if include "flotilla.tls" (first .) }}
  - --security.ca=/certs/ca.crt
  - --security.cert=/certs/tls.crt
  - --security.key=/certs/tls.key
  {{- else }}
  - --insecure
  {{- end }}
  {{- if $values.encryption.keySecret }}
  - --encryption.key-file=/master-key/key
  {{- end }}
  {{- range $name, $value := (get $values (last .)).options }}
  {{- /* Helm reads numbers as floats, which it would print with an exponent. */}}
  - {{ printf "--%s=%s" $name (kindIs "string" $value | ternary $value (toJson $value)) | quote }}
  {{- end }}
{{- end }}

{{- define "flotilla.claim" -}}
{{- $own := get (first .).Values (last .) -}}
volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      {{- with $own.storageClass }}
      storageClassName: {{ . }}
      {{- end }}
      resources: {requests: {storage: {{ $own.storage }}}}
{{- end }}

{{- /* It takes a list of the root and a port. */}}
{{- define "flotilla.scrape" -}}
prometheus.io/scrape: "true"
prometheus.io/port: {{ last . | quote }}
prometheus.io/scheme: {{ include "flotilla.scheme" (first .) | lower }}
{{- end }}

{{- define "flotilla.memoryBudget" -}}
{{- $limit := dig "limits" "memory" "" .Values.store.resources | toString -}}
{{- if not (regexMatch "^[0-9]+[MG]i$" $limit) }}
{{- fail "store.resources.limits.memory must be a whole number of Mi or Gi, because memory.budget follows from it" }}
{{- end }}
{{- $mebibytes := mul (regexFind "^[0-9]+" $limit | atoi) (hasSuffix "Gi" $limit | ternary 1024 1) }}
{{- if lt $mebibytes 512 }}
{{- fail "store.resources.limits.memory must be at least 512Mi" }}
{{- end }}
{{- div $mebibytes 2 }}MiB
{{- end }}
