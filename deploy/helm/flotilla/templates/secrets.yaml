{{- $makesCertificates := and (include "flotilla.tls" .) (not .Values.tls.certManager.enabled) }}
{{- $first := list }}
{{- if $makesCertificates }}{{ $first = append $first "certificates" }}{{ end }}
{{- if include "flotilla.tidbPassword" . }}{{ $first = append $first "tidb" }}{{ end }}
{{- $jobs := dict "secrets" $first }}
{{- $names := list "flotilla-authority" "pd-tls" "store-tls" "admin-tls" "client-tls" "metrics-tls" "web-tls" "tidb-tls" "tidb-root" }}
{{- $users := list }}
{{- $events := "pre-install,pre-upgrade" }}
{{- if and $makesCertificates .Values.users }}
{{- $_ := set $jobs "user-secrets" (list "users") }}
{{- $events = print $events ",post-install,post-upgrade" }}
{{- range .Values.users }}
{{- $users = append $users .name }}
{{- $names = append $names (printf "user-%s-tls" .name) }}
{{- end }}
{{- end }}
{{- $hosts := list }}
{{- range .Values.web.allowHosts }}{{ $hosts = append $hosts (regexReplaceAll ":[0-9]+$" . "") }}{{ end }}
{{- $rights := list "flotilla-secrets" $events }}
{{- if $first }}
# The job makes the secrets that are missing.
apiVersion: v1
kind: ServiceAccount
{{ include "flotilla.hookRights" $rights }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "flotilla.hookRights" $rights }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: {{ toJson $names }}}
  - {apiGroups: [""], resources: [secrets], verbs: [update], resourceNames: [web-tls]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "flotilla.hookRights" $rights }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: flotilla-secrets}
subjects:
  - {kind: ServiceAccount, name: flotilla-secrets}
{{- range $job, $steps := $jobs }}
{{- $isForUsers := has "users" $steps }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: flotilla-{{ $job }}
  annotations:
    helm.sh/hook: {{ ternary "post-install,post-upgrade" "pre-install,pre-upgrade" $isForUsers }}
    {{- /* The jobs of hooks.yaml have the weight 0. They need the administrator's certificate, and create the users. */}}
    helm.sh/hook-weight: {{ ternary "1" "-1" $isForUsers | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 2
  # A job cannot be changed, so it must be gone before the next image is applied.
  ttlSecondsAfterFinished: 60
  template:
    metadata:
      labels: {app: flotilla-hook}
    spec:
      restartPolicy: Never
      serviceAccountName: flotilla-secrets
      {{- include "flotilla.podSecurity" $ | nindent 6 }}
      containers:
        - name: secrets
          {{- include "flotilla.image" $ | nindent 10 }}
          {{- /* Kubernetes expands $(NAME) in these, and turns $$ into $. */}}
          command:
            - bash
            - -c
            - |
              {{- $.Files.Get "scripts/make-secrets" | trim | replace "$" "$$" | nindent 14 }}
            - make-secrets
          args: {{ toJson $steps }}
          env:
            {{- if $isForUsers }}
            {{- include "flotilla.env" $ | nindent 12 }}
            - {name: USERS, value: {{ join " " $users | quote }}}
            {{- else }}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: WEB_HOSTS, value: {{ join "," $hosts | replace "$" "$$" | quote }}}
            {{- end }}
          {{- include "flotilla.smallResources" $ | nindent 10 }}
          {{- include "flotilla.containerSecurity" $ | nindent 10 }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            {{- if $isForUsers }}
            - {name: tls, mountPath: /certs, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {medium: Memory}}
        {{- if $isForUsers }}
        - name: tls
          secret: {secretName: admin-tls, defaultMode: 0440}
        {{- end }}
{{- end }}
{{- end }}
