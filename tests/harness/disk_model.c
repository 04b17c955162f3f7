// Preloaded into a store, it makes reads of tables and syncs take as long as on a slow disk.
// disk_model.py compiles it, and steers it through a page that both have mapped.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

// The layout of Page in disk_model.py. All stores of a cluster share it.
struct Page {
  _Atomic int64_t read_us, sync_us, depth, covers_log, hanging_pid;
  _Atomic int64_t reads, hung_reads;
};

enum Kind { kUnknown, kOther, kTable, kSegment };
enum { kKnownDescriptors = 1 << 20, kHangPollUs = 5000 };

// Null in all programs but the store.
static struct Page* page;
static pid_t own_pid;
static sem_t queue_slots;
// A descriptor is looked up at its first read, and forgotten before it is closed.
static _Atomic unsigned char kinds[kKnownDescriptors];

// The C library's function. Other libraries may call ours before Attach has run.
#define NEXT(name)                                                         \
  ({                                                                       \
    static void* _Atomic found;                                            \
    if (!found) found = dlsym(RTLD_NEXT, #name);                           \
    (__typeof__(&name))atomic_load_explicit(&found, memory_order_relaxed); \
  })

__attribute__((constructor)) static void Attach(void) {
  const char* path = getenv("FLOTILLA_DISK_MODEL");
  if (!path || strcmp(program_invocation_short_name, "flotilla-store") != 0) return;
  const int fd = open(path, O_RDWR | O_CLOEXEC);
  struct Page* mapped = mmap(NULL, sizeof(*page), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (mapped == MAP_FAILED) {
    fprintf(stderr, "disk model: cannot map %s\n", path);
    abort();
  }
  close(fd);
  own_pid = getpid();
  sem_init(&queue_slots, 0, (unsigned)mapped->depth);
  page = mapped;
}

static void Pause(int64_t micros) {
  struct timespec rest = {micros / 1000000, micros % 1000000 * 1000};
  while (micros > 0 && clock_nanosleep(CLOCK_MONOTONIC, 0, &rest, &rest) == EINTR) continue;
}

static enum Kind LookUp(int fd) {
  char name[40], target[PATH_MAX] = "";
  snprintf(name, sizeof(name), "/proc/self/fd/%d", fd);
  if (readlink(name, target, sizeof(target) - 1) < 0) return kUnknown;
  char* const deleted = strstr(target, " (deleted)");
  if (deleted) *deleted = '\0';
  const char* const suffix = strrchr(target, '.');
  if (suffix && (strcmp(suffix, ".sst") == 0 || strcmp(suffix, ".blob") == 0)) return kTable;
  return strstr(target, "/log/segments/") ? kSegment : kOther;
}

static bool IsModelled(int fd) {
  if (!page || fd < 0) return false;
  enum Kind kind = fd < kKnownDescriptors ? kinds[fd] : kUnknown;
  if (kind == kUnknown) {
    kind = LookUp(fd);
    if (fd < kKnownDescriptors) kinds[fd] = kind;
  }
  return kind == kTable || (kind == kSegment && page->covers_log);
}

static void Forget(int fd) {
  if (page && fd >= 0 && fd < kKnownDescriptors) kinds[fd] = kUnknown;
}

static void AwaitDisk(void) {
  ++page->reads;
  if (page->hanging_pid == own_pid) {
    ++page->hung_reads;
    while (page->hanging_pid == own_pid) Pause(kHangPollUs);
    --page->hung_reads;
  }
  const int64_t micros = page->read_us;
  if (micros == 0) return;
  while (sem_wait(&queue_slots) != 0) continue;
  Pause(micros);
  sem_post(&queue_slots);
}

ssize_t pread64(int fd, void* buffer, size_t bytes, off64_t offset) {
  if (IsModelled(fd)) AwaitDisk();
  return NEXT(pread64)(fd, buffer, bytes, offset);
}

ssize_t pread(int fd, void* buffer, size_t bytes, off_t offset) {
  return pread64(fd, buffer, bytes, offset);
}

ssize_t preadv64v2(int fd, const struct iovec* parts, int count, off64_t offset, int flags) {
  const bool is_modelled = IsModelled(fd), may_wait = !(flags & RWF_NOWAIT);
  if (is_modelled && may_wait) AwaitDisk();
  // A slow disk has no page cache in this model.
  if (is_modelled && !may_wait && (page->read_us > 0 || page->hanging_pid == own_pid)) {
    errno = EAGAIN;
    return -1;
  }
  const ssize_t bytes = NEXT(preadv64v2)(fd, parts, count, offset, flags);
  if (is_modelled && !may_wait && bytes > 0) ++page->reads;
  return bytes;
}

ssize_t preadv2(int fd, const struct iovec* parts, int count, off_t offset, int flags) {
  return preadv64v2(fd, parts, count, offset, flags);
}

ssize_t preadv64(int fd, const struct iovec* parts, int count, off64_t offset) {
  if (IsModelled(fd)) AwaitDisk();
  return NEXT(preadv64)(fd, parts, count, offset);
}

ssize_t preadv(int fd, const struct iovec* parts, int count, off_t offset) {
  return preadv64(fd, parts, count, offset);
}

static int64_t NowUs(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * INT64_C(1000000) + now.tv_nsec / 1000;
}

// The real sync counts towards the modelled time.
static int Sync(int (*real)(int), int fd) {
  const int64_t begin = NowUs();
  const int result = real(fd);
  if (page && result == 0) Pause(begin + page->sync_us - NowUs());
  return result;
}

int fsync(int fd) { return Sync(NEXT(fsync), fd); }

int fdatasync(int fd) { return Sync(NEXT(fdatasync), fd); }

int close(int fd) {
  Forget(fd);
  return NEXT(close)(fd);
}

int fclose(FILE* file) {
  Forget(fileno(file));
  return NEXT(fclose)(file);
}
