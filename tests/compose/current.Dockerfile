# Debian's unstable suite, with the gRPC and Protobuf of its experimental one (tests/compose/current-libraries).
FROM debian:trixie-slim
# It is the setting of this machine's apt, which knows whether its mirror serves snapshots.
ARG CHECK_VALID_UNTIL=true
RUN echo "Acquire::Check-Valid-Until \"$CHECK_VALID_UNTIL\";" >/etc/apt/apt.conf.d/dates \
  && rm -f /etc/apt/sources.list.d/* \
  && printf 'deb http://deb.debian.org/debian %s main\n' sid experimental >/etc/apt/sources.list \
  && printf 'Package: src:grpc src:protobuf\nPin: release a=experimental\nPin-Priority: 600\n' >/etc/apt/preferences.d/current
ARG PACKAGES
RUN apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends $PACKAGES
