// Preloaded into a store, it diverts its connections to other stores through the relay of
// link_delay.py. FLOTILLA_LINK_DELAY is "FIRST COUNT RELAY": the COUNT ports from FIRST are
// replaced by those from RELAY.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

static int first, count, relay;

__attribute__((constructor)) static void ReadPorts(void) {
  const char* ports = getenv("FLOTILLA_LINK_DELAY");
  if (!ports || strcmp(program_invocation_short_name, "flotilla-store") != 0) return;
  if (sscanf(ports, "%d %d %d", &first, &count, &relay) != 3) abort();
}

static void Divert(in_port_t* port) {
  const int index = ntohs(*port) - first;
  if (index >= 0 && index < count) *port = htons(relay + index);
}

int connect(int fd, const struct sockaddr* address, socklen_t bytes) {
  int (*const next)(int, const struct sockaddr*, socklen_t) = dlsym(RTLD_NEXT, "connect");
  union {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
  } copy = {0};
  if (count == 0 || bytes > sizeof(copy)) return next(fd, address, bytes);
  memcpy(&copy, address, bytes);
  if (copy.any.sa_family == AF_INET) Divert(&copy.v4.sin_port);
  if (copy.any.sa_family == AF_INET6) Divert(&copy.v6.sin6_port);
  return next(fd, &copy.any, bytes);
}
