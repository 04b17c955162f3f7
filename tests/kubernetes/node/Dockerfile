# One node of Kubernetes. tests/kubernetes/node.py mounts the programs of ./build, and the script ./start.
FROM debian:bookworm-slim
RUN apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends \
  containerd runc etcd-server containernetworking-plugins iptables iproute2 conntrack openssl procps mariadb-client-core curl
