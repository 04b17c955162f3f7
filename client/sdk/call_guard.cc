#include "client/sdk/call_guard.h"

#include <pthread.h>
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <cstdlib>
#include <set>
#include <utility>

#include "client/sdk/cluster_connection.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/rpc/handshakes.h"
#include "common/rpc/library_shutdown.h"
#include "common/tls/openssl.h"
#include "flotilla/client/internal/wait.h"

namespace flotilla::client {
namespace {

struct Leaked {
  const void* object = nullptr;
  const Leaked* next = nullptr;
};

struct HostProcess {
  // It is a child of fork that has inherited connections, and with them gRPC's state, but no
  // threads.
  std::atomic<bool> is_forked{false};
  std::atomic<int> connections{0};
  // The list has no lock, because a child of fork may have inherited one that is held.
  std::atomic<const Leaked*> leaked{nullptr};
  Mutex mutex;
  std::set<std::shared_ptr<CallGuard>> stopped_at_exit ABSL_GUARDED_BY(mutex);
};

// It is never destroyed, because destructors of globals may still use clients.
HostProcess& Host() {
  static auto* const host = [] {
    const auto before_fork = [] {
      if (Host().connections == 0) rpc::AwaitLibraryShutdown(std::chrono::seconds(1));
    };
    pthread_atfork(before_fork, nullptr, [] {
      if (Host().connections > 0) Host().is_forked = true;
    });
    return new HostProcess;
  }();
  return *host;
}

absl::Status CheckNotForked() {
  if (!Host().is_forked.load(std::memory_order_relaxed)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "this process was forked while a Flotilla client was open, so it cannot use any; connect "
      "after the fork, or destroy all clients before it");
}

absl::StatusOr<ClientOptions> WithinLimits(ClientOptions options) {
  const std::pair<const char*, std::chrono::milliseconds*> times[] = {
      {"timeout", &options.timeout},
      {"request_timeout", &options.request_timeout},
      {"connect_timeout", &options.connect_timeout},
      {"retry_budget", &options.retry_budget}};
  for (const auto& [name, time] : times) {
    const int least = time == &options.retry_budget ? 0 : 1;
    if (time->count() < least) {
      return absl::InvalidArgumentError(
          fmt::format("ClientOptions::{} is {} ms, the minimum is {}", name, time->count(), least));
    }
    *time = std::min(*time, kLongestTime);
  }
  if (options.max_in_flight == 0) {
    return absl::InvalidArgumentError("ClientOptions::max_in_flight is 0, the minimum is 1");
  }
  options.batch_parallel = std::max<size_t>(options.batch_parallel, 1);
  options.scan_page_rows = std::max<uint32_t>(options.scan_page_rows, 1);
  return options;
}

}  // namespace

CallGuard::CallGuard(const boundary::Hook& hook) : hook_(hook) {}
CallGuard::~CallGuard() = default;

absl::StatusOr<std::shared_ptr<CallGuard>> CallGuard::Open(const ClientOptions& options,
                                                           const boundary::Hook& hook) {
  RETURN_IF_ERROR(CheckNotForked());
  ASSIGN_OR_RETURN(const ClientOptions bounded, WithinLimits(options));
  auto guard = std::make_shared<CallGuard>(hook);
  if (!options.tls.ca.empty()) {
    // Handlers run in reverse order, so this one precedes OpenSSL's.
    static const bool is_cleaned_up =
        !tls::KeepOpenSslAtExit() && std::atexit(&CallGuard::StopTlsClients) == 0;
    guard->stops_at_exit_ = is_cleaned_up;
  }
  ++Host().connections;
  const env::BlockedSignals blocked;
  guard->connection_ = std::make_unique<ClusterConnection>(bounded, nullptr, guard.get());
  MutexLock lock(Host().mutex);
  if (guard->stops_at_exit_) Host().stopped_at_exit.insert(guard);
  return guard;
}

void CallGuard::StopTlsClients() {
  if (Host().is_forked) return;
  std::set<std::shared_ptr<CallGuard>> guards;
  {
    MutexLock lock(Host().mutex);
    guards.swap(Host().stopped_at_exit);
  }
  const env::LibraryCode library;
  for (const std::shared_ptr<CallGuard>& guard : guards) {
    MutexLock lock(guard->mutex_);
    if (guard->state_ != State::kOpen || guard->IsOwnThread()) continue;
    guard->connection_->Stop();
    guard->state_ = State::kExiting;
  }
  rpc::AwaitHandshakes(std::chrono::seconds(1));
}

void CallGuard::Close() {
  if (Host().is_forked || IsOwnThread()) {
    if (!Host().is_forked) {
      LOG_ERROR(
          "a client was destroyed in one of its callbacks, which cannot wait for their own "
          "thread; its connections stay open. Destroy it on another thread");
    }
    Leak(new std::shared_ptr<CallGuard>(shared_from_this()));
    return;
  }
  {
    MutexLock lock(Host().mutex);
    Host().stopped_at_exit.erase(shared_from_this());
  }
  MutexLock lock(mutex_);
  // Until then its callbacks may still release transactions.
  connection_->Stop();
  state_ = State::kDestroyed;
  rpc::ExpectLibraryShutdown();
  connection_.reset();
  --Host().connections;
}

bool CallGuard::IsOwnThread() const {
  return state_ == State::kOpen && !Host().is_forked && connection_->IsOwnThread();
}

absl::Status CallGuard::CheckCall(const CallGuard* guard) {
  if (guard == nullptr) return absl::OkStatus();
  RETURN_IF_ERROR(CheckNotForked());
  const State state = guard->state_;
  if (state == State::kOpen) return absl::OkStatus();
  if (state == State::kDestroyed) {
    return absl::FailedPreconditionError(
        "the client was destroyed; it must outlive its transactions, snapshots, locks and streams");
  }
  return absl::CancelledError(
      "the process is exiting, and OpenSSL frees its state; to use TLS until the end, connect "
      "before any other use of OpenSSL");
}

absl::Status CallGuard::CheckBlockingCall(const CallGuard* guard) {
  RETURN_IF_ERROR(CheckCall(guard));
  return guard != nullptr && guard->IsOwnThread() ? internal::BlockingInCallback()
                                                  : absl::OkStatus();
}

// absl::IgnoreLeak does nothing unless abseil itself was built with the sanitizer.
void CallGuard::Leak(const void* object) {
  auto* const entry = new Leaked{object};
  entry->next = Host().leaked.exchange(entry);
}

bool CallGuard::MayRelease(const CallGuard* guard, const char* what) {
  if (guard != nullptr && guard->state_ == State::kDestroyed) {
    LOG_ERROR("a {} has outlived its client; destroy it first", what);
  }
  return CheckCall(guard).ok();
}

}  // namespace flotilla::client
