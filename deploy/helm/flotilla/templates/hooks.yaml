{{- if and .Values.users (not (include "flotilla.tls" .)) }}
{{- fail "users need tls.enabled: without TLS, servers cannot tell callers apart" }}
{{- end }}
{{- if and .Values.tls.certManager.enabled (not (include "flotilla.tls" .)) }}
{{- fail "tls.certManager.enabled needs tls.enabled" }}
{{- end }}
{{- if and (hasPrefix "/" .Values.backup.location) (not (and .Values.backup.claim (regexMatch "^/backups(/|$)" .Values.backup.location))) }}
{{- fail "backup.location must be s3://BUCKET/PREFIX, or a directory below /backups together with backup.claim" }}
{{- end }}
{{- if and .Values.backup.location .Values.encryption.keySecret (not .Values.backup.keySecret) (not .Values.backup.unencrypted) }}
{{- fail "the disks are encrypted, so backups need backup.keySecret, or backup.unencrypted=true" }}
{{- end }}
{{- /* Otherwise reused values would carry the consent over to a later server of the same name. */}}
{{- range .Values.deleteVolumes }}
{{- $parts := split "-" . }}
{{- if lt (atoi $parts._1) (int (get $.Values $parts._0).replicas) }}
{{- fail (printf "deleteVolumes names %s, which %s.replicas keeps: lower that number, or clear the list with --set-json 'deleteVolumes=[]'" . $parts._0) }}
{{- end }}
{{- end }}
{{- /* Volumes outlive `helm uninstall`. Without the StatefulSets, the hook cannot move the data of surplus servers. */}}
{{- if not (and (lookup "apps/v1" "StatefulSet" .Release.Namespace "pd") (lookup "apps/v1" "StatefulSet" .Release.Namespace "store")) }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- if and (regexMatch "^data-(pd|store)-[0-9]+$" .metadata.name) (not .metadata.deletionTimestamp) }}
{{- $parts := split "-" .metadata.name }}
{{- if ge (atoi $parts._2) (int (get $.Values $parts._1).replicas) }}
{{- fail (printf "no pod would use the claim %s: set %s.replicas as it was and shrink afterwards, or delete the claim if its server was removed" .metadata.name $parts._1) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- $rights := list "flotilla-hooks" "pre-install,pre-upgrade,pre-rollback,post-install,post-upgrade,post-rollback" }}
apiVersion: v1
kind: ServiceAccount
{{ include "flotilla.hookRights" $rights }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "flotilla.hookRights" $rights }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [pd, store], verbs: [get]}
  {{- range .Values.deleteVolumes }}
  - {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: [data-{{ . }}], verbs: [get, delete]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "flotilla.hookRights" $rights }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: flotilla-hooks}
subjects:
  - {kind: ServiceAccount, name: flotilla-hooks, namespace: {{ .Release.Namespace | quote }}}
{{- $settings := pick .Values "clusterVersion" "keyspaces" "users" "backup" "deleteVolumes" }}
{{- $_ := set $settings "replicas" (dict "pd" .Values.pd.replicas "store" .Values.store.replicas) }}
{{- $pd := (include "flotilla.serverArguments" (list . "pd") | fromYaml).args }}
{{- $store := (include "flotilla.serverArguments" (list . "store") | fromYaml).args }}
{{- if not (hasKey .Values.store.options "memory.budget") }}
{{- $store = append $store (print "--memory.budget=" (include "flotilla.memoryBudget" .)) }}
{{- end }}
{{- $_ := set $settings "arguments" (dict "pd" $pd "store" $store) }}
{{- range $when, $events := dict "pre" "pre-install,pre-upgrade" "rollback" "pre-rollback" "post" "post-install,post-upgrade,post-rollback" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: flotilla-{{ $when }}-change
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {app: flotilla-hook}
    spec:
      restartPolicy: Never
      serviceAccountName: flotilla-hooks
      {{- include "flotilla.podSecurity" $ | nindent 6 }}
      containers:
        - name: hook
          {{- include "flotilla.image" $ | nindent 10 }}
          {{- /* Kubernetes expands $(NAME) in these, and turns $$ into $. */}}
          command: [bash, -c, {{ $.Files.Get "scripts/change" | replace "$" "$$" | toJson }}, change, {{ $when }}]
          env:
            {{- include "flotilla.env" $ | nindent 12 }}
            - {name: SETTINGS, value: {{ toJson $settings | replace "$" "$$" | toJson }}}
          {{- include "flotilla.backupEnv" $ | nindent 10 }}
          {{- include "flotilla.smallResources" $ | nindent 10 }}
          {{- include "flotilla.containerSecurity" $ | nindent 10 }}
          volumeMounts:
            {{- include "flotilla.mounts" $ | nindent 12 }}
            {{- include "flotilla.backupMounts" $ }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- include "flotilla.backupVolumes" $ }}
        {{- if include "flotilla.tls" $ }}
        # Before the first installation, cert-manager has not made it yet.
        - name: tls
          secret: {secretName: admin-tls, defaultMode: 0440, optional: {{ eq $when "pre" }}}
        {{- end }}
{{- end }}
