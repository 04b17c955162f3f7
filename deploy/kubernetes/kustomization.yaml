# 3 PD members, 3 stores and 2 web servers (docs/operating/kubernetes.md): kubectl apply -k deploy/kubernetes
#
# Without the components, any client that can reach them in the cluster may read and write everything. A cluster that was
# installed without `certificates` refuses it with "field is immutable", and stays as it is: list the components that it had.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: flotilla
resources: [namespace.yaml, admin.yaml, pd.yaml, store.yaml, web.yaml]
components: [tls, certificates]
images:
  - name: flotilla
    newName: flotilla
    newTag: 0.6.0
