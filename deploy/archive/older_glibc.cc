// What Debian's C++ runtime needs of glibc 2.35 and 2.36, for the archive on older systems. A newer
// glibc comes first in the search order, so there these functions are not called.

#include <dlfcn.h>
#include <link.h>
#include <sys/random.h>

#include <cerrno>
#include <cstdint>
#include <cstdlib>

namespace {

struct Search {
  uintptr_t address;
  dl_find_object* result;
};

int LookAt(dl_phdr_info* object, size_t /*size*/, void* argument) {
  const auto* const search = static_cast<Search*>(argument);
  bool has_address = false;
  uintptr_t frames = 0;
  for (int i = 0; i < object->dlpi_phnum; ++i) {
    const auto& segment = object->dlpi_phdr[i];
    const uintptr_t start = object->dlpi_addr + segment.p_vaddr;
    if (segment.p_type == PT_GNU_EH_FRAME) frames = start;
    has_address |= segment.p_type == PT_LOAD && search->address - start < segment.p_memsz;
  }
  if (!has_address) return 0;
  // The unwinder reads no other field.
  *search->result = {};
  search->result->dlfo_eh_frame = reinterpret_cast<void*>(frames);  // NOLINT(*-int-to-ptr)
  return 1;
}

}  // namespace

// They have other names here, because glibc's headers declare them.
int FindObject(void* address, dl_find_object* result) asm("_dl_find_object");
uint32_t RandomWord() asm("arc4random");

int FindObject(void* address, dl_find_object* result) {
  Search search{reinterpret_cast<uintptr_t>(address), result};
  return dl_iterate_phdr(&LookAt, &search) == 1 ? 0 : -1;
}

uint32_t RandomWord() {
  uint32_t word = 0;
  while (getrandom(&word, sizeof word, 0) != sizeof word) {
    if (errno != EINTR) abort();
  }
  return word;
}
