# deploy/helm/make-manifests generates this file.
# The job makes the secrets that are missing.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: flotilla-secrets
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: flotilla-secrets
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: ["flotilla-authority","pd-tls","store-tls","admin-tls","client-tls","metrics-tls","web-tls","tidb-tls","tidb-root"]}
  - {apiGroups: [""], resources: [secrets], verbs: [update], resourceNames: [web-tls]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: flotilla-secrets
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: flotilla-secrets}
subjects:
  - {kind: ServiceAccount, name: flotilla-secrets}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: flotilla-secrets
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
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: secrets
          image: flotilla:0.6.0
          imagePullPolicy: IfNotPresent
          command:
            - bash
            - -c
            - |
              #!/usr/bin/env bash
              # Makes the secrets that NAMESPACE lacks. It runs in the cluster, so that neither a manifest nor Helm's history holds a key.
              # Each step can be repeated after a failure.
              #
              # usage: make-secrets STEP ...
              #   certificates   an authority, and ROLE-tls for each role; web-tls is also for the hosts in WEB_HOSTS
              #   users          user-NAME-tls for each name in USERS, which needs the running cluster
              #   tidb           tidb-root, with the password that TiDB gives its user root at its first start
              set -euo pipefail
              shopt -s inherit_errexit
              account=/var/run/secrets/kubernetes.io/serviceaccount
              # Certificates last as long as their authority. Its key is a secret beside them, so a shorter life would protect nothing.
              days=3650
              cd "$$(mktemp -d)"
              # secrets METHOD PATH [OPTION ...] prints the response. For GET, it prints nothing if the secret does not exist.
              secrets() {
                local code
                code=$$(curl --silent --show-error --retry 5 --cacert $$account/ca.crt --header @<(echo "Authorization: Bearer $$(<$$account/token)") \
                  --request "$$1" --output response --write-out '%{http_code}' "$${@:3}" \
                  "https://kubernetes.default.svc/api/v1/namespaces/$$NAMESPACE/secrets$$2")
                [[ $$1 != GET || $$code != 404 ]] || return 0
                [[ $$code == 2* ]] || { cat response >&2; return 1; }
                cat response
              }
              # field SECRET KEY prints nothing if either does not exist.
              field() {
                secrets GET "/$$1" | jq --join-output --arg key "$$2" '.data[$$key] // "" | @base64d'
              }
              # save METHOD SECRET KEY=FILE ...
              save() {
                local pair path='' files=()
                for pair in "$${@:3}"; do files+=(--rawfile "$${pair%%=*}" "$${pair#*=}"); done
                jq --null-input "$${files[@]}" '{apiVersion: "v1", kind: "Secret", data: ($$ARGS.named | map_values(@base64)),
                  metadata: {name: $$ARGS.positional[0], labels: {app: "flotilla"}}}' --args "$$2" >request
                [[ $$1 == POST ]] || path=/$$2
                secrets "$$1" "$$path" --header 'Content-Type: application/json' --data-binary @request >/dev/null
                echo "made the secret $$2"
              }
              # save_pair METHOD SECRET FILE_STEM [KEY=FILE ...]
              save_pair() {
                save "$$1" "$$2" ca.crt=ca.pem "tls.crt=$$3.pem" "tls.key=$$3-key.pem" "$${@:4}"
              }
              # It ends the step if the servers have certificates of another authority, which would refuse those that are made here.
              load_authority() {
                local role trusted
                field flotilla-authority tls.crt >ca.pem
                field flotilla-authority tls.key >ca-key.pem
                for role in pd store admin; do
                  trusted=$$(field $$role-tls ca.crt)
                  [[ -z $$trusted || $$trusted == "$$(<ca.pem)" ]] || { echo "$$role-tls was not made here, so no certificate is"; exit 0; }
                done
              }
              # issue [OPTION ...] writes the files of all roles.
              issue() {
                flotilla cert --dir . --days $$days --host "*.$$NAMESPACE.svc" --host "*.pd.$$NAMESPACE.svc" --host "*.store.$$NAMESPACE.svc" \
                  --host "*.tidb.$$NAMESPACE.svc" "$$@" >/dev/null
              }
              certificates() {
                local role known method=POST
                load_authority
                if [[ ! -s ca.pem ]]; then
                  issue --replace
                  save POST flotilla-authority tls.crt=ca.pem tls.key=ca-key.pem
                fi
                for role in pd store admin client metrics tidb; do
                  known=$$(secrets GET "/$$role-tls")
                  [[ -z $$known ]] || continue
                  [[ -e $$role.pem ]] || issue --renew
                  save_pair POST "$$role-tls" "$$role"
                done
                # Only a secret that was made here has the field `hosts`.
                echo "localhost$${WEB_HOSTS:+,$$WEB_HOSTS}" >hosts
                known=$$(secrets GET /web-tls)
                if [[ -n $$known ]]; then
                  known=$$(field web-tls hosts)
                  [[ -n $$known && $$known != "$$(<hosts)" && $$(field web-tls ca.crt) == "$$(<ca.pem)" ]] || return 0
                  method=PUT
                fi
                issue --renew --host "$$(<hosts)"
                save_pair $$method web-tls web hosts=hosts
              }
              users() {
                local name known
                load_authority
                for name in $$USERS; do
                  known=$$(secrets GET "/user-$$name-tls")
                  [[ -z $$known ]] || continue
                  flotilla cert --dir . --days $$days --user "$$name" --out users >/dev/null
                  save_pair POST "user-$$name-tls" "users/$$name"
                done
              }
              tidb() {
                local known password
                known=$$(secrets GET /tidb-root)
                [[ -z $$known ]] || return 0
                password=$$(openssl rand -hex 24)
                printf %s "$$password" >password
                echo "ALTER USER 'root'@'%' IDENTIFIED BY '$$password';" >init.sql
                save POST tidb-root password=password init.sql=init.sql
              }
              for step in "$$@"; do ("$$step"); done
            - make-secrets
          args: ["certificates"]
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: WEB_HOSTS, value: ""}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 1Gi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {medium: Memory}}
