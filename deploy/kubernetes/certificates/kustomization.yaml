# A job that makes the secrets of the component tls, unless they exist (docs/operating/kubernetes.md).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [secrets.yaml]
patches:
  # Turning on TLS would lock out the clients of a cluster that was installed without it. A selector cannot be changed, so
  # Kubernetes refuses to apply this component to such a cluster.
  - target: {group: apps}
    patch: |
      - {op: add, path: /spec/selector/matchLabels/installed-with, value: certificates}
      - {op: add, path: /spec/template/metadata/labels/installed-with, value: certificates}
