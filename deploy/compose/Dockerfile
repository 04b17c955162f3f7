# The image with all of Flotilla's programs, by way of its Debian package (docs/operating/deployment.md):
#
#   docker build -f deploy/compose/Dockerfile -t flotilla .
#
# builds it from source. That takes BuildKit, which is the default since Docker 23; before, DOCKER_BUILDKIT=1 asks for
# it. The target `from-package` takes a package that is there already: build/flotilla_*.deb. It must have been built on
# the image's release of Debian: `--build-arg DEBIAN=trixie` selects 13.
ARG DEBIAN=bookworm

FROM debian:${DEBIAN}-slim AS base
COPY deploy/packages deploy/install-packages /deploy/
RUN /deploy/install-packages library && rm -rf /var/cache/apt/* /var/lib/apt/lists/*
COPY deploy/compose/flotilla-alone deploy/compose/flotilla-ready deploy/compose/flotilla-scaled-store /usr/local/bin/
# A fixed id, because the volumes outlive the image.
RUN useradd --uid 10001 --user-group --no-create-home --home-dir /var/lib/flotilla --shell /usr/sbin/nologin flotilla
WORKDIR /var/lib/flotilla
HEALTHCHECK --interval=5s --timeout=3s --start-period=60s CMD ["flotilla-ready"]
EXPOSE 2379
CMD ["flotilla-alone"]

FROM base AS installed
COPY build/flotilla_*.deb /tmp/flotilla.deb
# The package makes certificates, whose keys no image may hold.
RUN dpkg --install /tmp/flotilla.deb && rm -r /tmp/flotilla.deb /etc/flotilla/local-certs

# A copy of the files leaves out the layer with the package.
FROM scratch AS from-package
COPY --from=installed / /
WORKDIR /var/lib/flotilla
HEALTHCHECK --interval=5s --timeout=3s --start-period=60s CMD ["flotilla-ready"]
EXPOSE 2379
CMD ["flotilla-alone"]
USER flotilla

FROM debian:${DEBIAN}-slim AS build
WORKDIR /flotilla
COPY deploy/packages deploy/install-packages deploy/
RUN deploy/install-packages build
COPY . .
# What the compiler has done outlives a change of the sources, in caches outside of the layers. The second one keeps RocksDB.
RUN --mount=type=cache,id=flotilla-ccache,target=/ccache --mount=type=cache,id=flotilla-rocksdb,target=/cache/flotilla \
  export CCACHE_DIR=/ccache XDG_CACHE_HOME=/cache \
  && rm -rf build \
  && cmake -S . -B build -G Ninja -DFLOTILLA_BUILD_TESTS=OFF \
  && cmake --build build --target flotilla flotilla-pd flotilla-store flotilla-sqlite \
  && cd build && cpack -D 'CPACK_COMPONENTS_ALL=programs;service'

FROM base AS from-source
RUN --mount=type=bind,from=build,source=/flotilla/build,target=/build dpkg --install /build/flotilla_*.deb \
  && rm -r /etc/flotilla/local-certs
USER flotilla
