// Keeps an application's calls from a connection that cannot serve them: after a fork, after the
// connection's end, or from its own thread if they block. Each would hang or crash instead. It also
// tells the application's hook of each operation.
//
// Thread-safe. Handles that may outlive their connection share its guard.
#ifndef FLOTILLA_CLIENT_SDK_CALL_GUARD_H_
#define FLOTILLA_CLIENT_SDK_CALL_GUARD_H_

#include <atomic>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/env/guest.h"
#include "flotilla/client/internal/boundary.h"
#include "flotilla/client/options.h"

namespace flotilla::client {

class ClusterConnection;

class CallGuard : public std::enable_shared_from_this<CallGuard> {
 public:
  // Makes a connection, which reaches no server yet. InvalidArgument names an option.
  static absl::StatusOr<std::shared_ptr<CallGuard>> Open(const ClientOptions& options,
                                                         const boundary::Hook& hook);
  // Use Open.
  explicit CallGuard(const boundary::Hook& hook);
  ~CallGuard();

  // Destroys the connection if this process and thread can.
  void Close();

  // REQUIRES: CheckCall was OK.
  ClusterConnection& connection() const { return *connection_; }
  bool IsOwnThread() const;

  // A null `guard` allows everything: our own programs and tests have none.
  static absl::Status CheckCall(const CallGuard* guard);
  static absl::Status CheckBlockingCall(const CallGuard* guard);
  // False: what belongs to the connection must be leaked, because its destructor would use that.
  static bool MayRelease(const CallGuard* guard, const char* what);
  // Keeps such an object reachable, so that leak checkers do not report it.
  static void Leak(const void* object);

  static std::shared_ptr<const CallGuard> Share(const CallGuard* guard) {
    return guard == nullptr ? nullptr : guard->shared_from_this();
  }

  bool has_hook() const { return hook_.begin != nullptr; }
  // Tells the hook of the operation, and changes `done` so that it also reports the end.
  template <typename Answer>
  void Trace(const boundary::OperationStart& operation, void (*&done)(void*, const Answer*),
             void*& context) const {
    struct Traced {
      void (*end)(void*, const boundary::Answer*);
      void* span;
      void (*done)(void*, const Answer*);
      void* context;
    };
    const env::ApplicationCode application;
    context = new Traced{hook_.end, hook_.begin(hook_.context, &operation), done, context};
    done = [](void* kept, const Answer* answer) {
      const std::unique_ptr<Traced> traced(static_cast<Traced*>(kept));
      boundary::Answer outcome;
      outcome.code = answer->code;
      outcome.is_undetermined = answer->is_undetermined;
      outcome.message = answer->message;
      traced->end(traced->span, &outcome);
      traced->done(traced->context, answer);
    };
  }

 private:
  enum class State { kOpen, kExiting, kDestroyed };

  static void StopTlsClients();

  const boundary::Hook hook_;
  bool stops_at_exit_ = false;
  std::atomic<State> state_{State::kOpen};
  // It is held while the connection stops.
  Mutex mutex_;
  std::unique_ptr<ClusterConnection> connection_;
};

// The raw or the transactional keys of a keyspace, as an application has opened them.
struct GuardedKeys {
  const CallGuard* guard = nullptr;
  std::string keyspace = {};
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_CALL_GUARD_H_
