// Preloaded into a client, this stands for a tunnel: port 1 leads to $FLOTILLA_TUNNEL_PORT, and
// every other port is unreachable.
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int connect(int fd, const struct sockaddr* address, socklen_t size) {
  union {
    struct sockaddr_storage any;
    struct sockaddr_in ip;  // IPv6 has its port in the same place.
  } target;
  memcpy(&target, address, size);
  if (address->sa_family == AF_INET || address->sa_family == AF_INET6) {
    if (ntohs(target.ip.sin_port) != 1) {
      errno = ENETUNREACH;
      return -1;
    }
    target.ip.sin_port = htons(atoi(getenv("FLOTILLA_TUNNEL_PORT")));
  }
  return (int)syscall(SYS_connect, fd, &target, size);
}
