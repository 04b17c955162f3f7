// The programs' allocator, which is mimalloc unless a sanitizer brings its own.
#ifndef FLOTILLA_COMMON_ALLOCATOR_ALLOCATOR_H_
#define FLOTILLA_COMMON_ALLOCATOR_ALLOCATOR_H_

namespace flotilla {

// False: memory that is freed from now on goes back to the system at once, which costs page faults.
// True: it is kept for some seconds, as at the start. Only one thread may call it.
void KeepFreedMemory(bool keeps);

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_ALLOCATOR_ALLOCATOR_H_
