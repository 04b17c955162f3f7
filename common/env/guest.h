// What the client library needs of the operating system to disturb no process that it runs in.
#ifndef FLOTILLA_COMMON_ENV_GUEST_H_
#define FLOTILLA_COMMON_ENV_GUEST_H_

#include <csignal>

namespace flotilla::env {

// Threads that begin while it exists inherit a mask that blocks all signals but those of faults.
class BlockedSignals {
 public:
  BlockedSignals();
  ~BlockedSignals();
  BlockedSignals(const BlockedSignals&) = delete;
  BlockedSignals& operator=(const BlockedSignals&) = delete;

 private:
  sigset_t before_;
};

// An application's ThreadSanitizer sees the library's calls of malloc and memcpy, but not the
// atomics that order them. So it is told to ignore this thread while the object exists. That does
// nothing without the sanitizer, or if the library is instrumented too.
class LibraryCode {
 public:
  LibraryCode();
  ~LibraryCode();
  LibraryCode(const LibraryCode&) = delete;
  LibraryCode& operator=(const LibraryCode&) = delete;
};

// Interrupts LibraryCode for a callback, which sees all that happened before earlier calls.
class ApplicationCode {
 public:
  ApplicationCode();
  ~ApplicationCode();
  ApplicationCode(const ApplicationCode&) = delete;
  ApplicationCode& operator=(const ApplicationCode&) = delete;
};

}  // namespace flotilla::env

#endif  // FLOTILLA_COMMON_ENV_GUEST_H_
