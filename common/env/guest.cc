#include "common/env/guest.h"

#include <pthread.h>

#include <initializer_list>
#include <memory>

#include "absl/base/config.h"

// The sanitizer's runtime defines them. Their own names may be declared differently elsewhere.
[[gnu::weak]] void SanitizerBeginIgnoring(const char*, int) asm("AnnotateIgnoreReadsBegin");
[[gnu::weak]] void SanitizerEndIgnoring(const char*, int) asm("AnnotateIgnoreReadsEnd");
[[gnu::weak]] void SanitizerAcquire(const void*) asm("__tsan_acquire");
[[gnu::weak]] void SanitizerRelease(const void*) asm("__tsan_release");

// In the client's archive, the linker sends gRPC's calls of pthread_create to the first, and those
// of the second to the real one (cmake/IsolateArchive.cmake). Nothing else calls them.
int CreateGuestThread(pthread_t*, const pthread_attr_t*, void* (*)(void*),
                      void*) asm("__wrap_pthread_create");
[[gnu::weak]] int CreateRealThread(pthread_t*, const pthread_attr_t*, void* (*)(void*),
                                   void*) asm("__real_pthread_create");

int CreateGuestThread(pthread_t* thread, const pthread_attr_t* attributes, void* (*body)(void*),
                      void* argument) {
  struct Start {
    void* (*body)(void*);
    void* argument;
  };
  const auto run = [](void* kept) {
    const flotilla::env::LibraryCode library;
    const std::unique_ptr<Start> start(static_cast<Start*>(kept));
    return start->body(start->argument);
  };
  const flotilla::env::BlockedSignals blocked;
  auto* const start = new Start{body, argument};
  const int error = CreateRealThread(thread, attributes, run, start);
  if (error != 0) delete start;
  return error;
}

namespace flotilla::env {
namespace {

// Only its address counts.
constexpr char kAllCalls = 0;

bool OnlyApplicationIsSanitized() {
#ifdef ABSL_HAVE_THREAD_SANITIZER
  return false;
#else
  return &SanitizerAcquire != nullptr;
#endif
}

}  // namespace

BlockedSignals::BlockedSignals() {
  sigset_t blocked;
  sigfillset(&blocked);
  // If one of these were blocked, a fault would end the process without the application's handler.
  for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS}) {
    sigdelset(&blocked, fault);
  }
  pthread_sigmask(SIG_BLOCK, &blocked, &before_);
}

BlockedSignals::~BlockedSignals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

LibraryCode::LibraryCode() {
  if (!OnlyApplicationIsSanitized()) return;
  SanitizerRelease(&kAllCalls);
  SanitizerBeginIgnoring(__FILE__, __LINE__);
}

LibraryCode::~LibraryCode() {
  if (OnlyApplicationIsSanitized()) SanitizerEndIgnoring(__FILE__, __LINE__);
}

ApplicationCode::ApplicationCode() {
  if (!OnlyApplicationIsSanitized()) return;
  SanitizerEndIgnoring(__FILE__, __LINE__);
  SanitizerAcquire(&kAllCalls);
}

ApplicationCode::~ApplicationCode() {
  if (OnlyApplicationIsSanitized()) SanitizerBeginIgnoring(__FILE__, __LINE__);
}

}  // namespace flotilla::env
