// What other threads send to the HTTP loop. Internal to common/http.
#ifndef FLOTILLA_COMMON_HTTP_MAILBOX_H_
#define FLOTILLA_COMMON_HTTP_MAILBOX_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/file_descriptor.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/wake_gate.h"
#include "common/http/exchange.h"

namespace flotilla::http {

// A call of an Exchange, or the response of a route.
struct Mail {
  enum class Kind { kPart, kLastPart, kAbort, kReadBody, kWhenClosed, kWatchClient };

  // The exchange is over: runs the callbacks with that result.
  void Cancel();

  Kind kind;
  std::string bytes = {};
  bool keep_alive = false;
  // The first part sets it if the response has neither a length nor chunks.
  bool ends_with_connection = false;
  Exchange::OnWritten on_written = nullptr;
  Exchange::OnBody on_body = nullptr;
  Exchange::OnClosed on_closed = nullptr;
  uint64_t connection = 0;
  uint64_t serial = 0;
  // Its future is ready once the mail is destroyed, after the loop has handled or dropped it.
  std::optional<std::promise<void>> handled = std::nullopt;
};

// It wakes the loop only if the loop is waiting, so many responses share one wake-up.
//
// Thread-safe.
class Mailbox : public std::enable_shared_from_this<Mailbox> {
 public:
  struct Newcomer {
    FileDescriptor socket;
    std::function<void(env::Instant now)> on_http2;
    // By the loops that had no room for it.
    size_t refusals = 0;
  };
  struct Contents {
    std::vector<Newcomer> newcomers;
    std::vector<Mail> mail;
    bool stopping = false;
  };

  // The loop is woken through `gate`, which may be null.
  explicit Mailbox(env::WakeGate* gate);

  // An eventfd for the loop to watch, edge-triggered. It is never read.
  const FileDescriptor& wake() const { return wake_; }

  // Closes the socket if the server is stopping.
  void Add(Newcomer newcomer);
  // Cancels the mail if the mailbox is closed.
  void Post(Mail mail);
  void RequestStop();
  // Makes the loop run a round.
  void Wake();

  // Called by the loop before it waits. False: there is something to take, so it must not block.
  bool BeginWait();
  void EndWait();
  // Swaps the vectors with those of `contents`, which must be empty; this reuses their memory.
  void Take(Contents& contents);
  // The loop has ended. Cancels what is left.
  void Close();

 private:
  // Changes the contents under the lock, and wakes the loop if necessary.
  template <typename Change>
  bool Deliver(Change change);

  env::WakeGate* const gate_;
  const FileDescriptor wake_;
  Mutex mutex_;
  Contents contents_ ABSL_GUARDED_BY(mutex_);
  bool has_news_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_waiting_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_closed_ ABSL_GUARDED_BY(mutex_) = false;
};

// What the exchanges of one connection share with the loop.
struct Link {
  const std::shared_ptr<Mailbox> mailbox;
  const uint64_t connection;
  const std::string peer;
  // The number of the exchange that may send; 0: none.
  std::atomic<uint64_t> open_serial{0};
};

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_MAILBOX_H_
