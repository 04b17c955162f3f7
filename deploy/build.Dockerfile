# The Debian in which deploy/in-container works. With ARCH=arm64, the libraries are those of that architecture.
# Podman has no default registry.
FROM docker.io/library/debian:bookworm-slim
ARG PACKAGE_GROUPS
ARG ARCH
COPY packages install-packages /deploy/
RUN if [ -n "$ARCH" ]; then \
    dpkg --add-architecture "$ARCH" \
    && sed -E -i "/libclang|wasm|libcli11|nlohmann/! s/^(sdk|build) (lib\S+|prometheus-cpp|zlib1g)-dev$/&:$ARCH/" /deploy/packages; \
  fi \
  && /deploy/install-packages $PACKAGE_GROUPS
