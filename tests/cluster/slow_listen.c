// Preloaded into a server, this holds up the thread that starts it whenever it opens a port, as a
// busy machine may. Its other threads run on.
#define _GNU_SOURCE
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { kDelaySeconds = 2 };

int listen(int fd, int backlog) {
  if (strcmp(program_invocation_short_name, "flotilla") != 0) sleep(kDelaySeconds);
  return (int)syscall(SYS_listen, fd, backlog);
}
