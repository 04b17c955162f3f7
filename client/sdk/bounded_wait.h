// Ends the wait of one operation for work that others share, and that therefore goes on.
#ifndef FLOTILLA_CLIENT_SDK_BOUNDED_WAIT_H_
#define FLOTILLA_CLIENT_SDK_BOUNDED_WAIT_H_

#include <atomic>
#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "client/sdk/executor.h"

namespace flotilla::client {

// True once the wait has ended, so that a queue may drop its callback.
using WaitEnded = std::shared_ptr<const std::atomic<bool>>;

// Calls `start(callback, ended)`. Then `done` is called once: with what the callback gets, or after
// `patience` with the result of `give_up()`.
template <typename Result, typename Start, typename GiveUp>
void WaitAtMost(Executor& executor, env::Duration patience, Start start, GiveUp give_up,
                absl::AnyInvocable<void(Result) &&> done) {
  struct Wait {
    std::atomic<bool> has_ended{false};
    absl::AnyInvocable<void(Result) &&> done;
  };
  const auto wait = std::make_shared<Wait>();
  wait->done = std::move(done);
  const auto on_result = [wait](Result result) {
    if (!wait->has_ended.exchange(true)) std::exchange(wait->done, nullptr)(std::move(result));
  };
  start(on_result, WaitEnded(wait, &wait->has_ended));
  if (wait->has_ended) return;
  executor.PostAfter(patience, [wait, give_up = std::move(give_up)] {
    if (!wait->has_ended.exchange(true)) std::exchange(wait->done, nullptr)(give_up());
  });
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_BOUNDED_WAIT_H_
