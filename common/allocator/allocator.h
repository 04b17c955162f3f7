// The programs' allocator, which is mimalloc unless a sanitizer brings its own.
#ifndef FLOTILLA_COMMON_ALLOCATOR_ALLOCATOR_H_
#define FLOTILLA_COMMON_ALLOCATOR_ALLOCATOR_H_

#include <cstdint>

namespace flotilla {

// Asks for transparent huge pages for the next `bytes` of the heap, which many systems give only on
// request. Each busy thread then takes some megabytes more. Call it once, before threads start.
void UseHugePages(uint64_t bytes);

// False: memory that is freed from now on goes back to the system at once, which costs page faults.
// True: it is kept for some seconds, as at the start. Only one thread may call it.
void KeepFreedMemory(bool keeps);

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_ALLOCATOR_ALLOCATOR_H_
