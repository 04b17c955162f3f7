// Asks many servers side by side, so that silent ones share their timeouts.
#ifndef FLOTILLA_CLIENT_TOOLKIT_ASK_EACH_H_
#define FLOTILLA_CLIENT_TOOLKIT_ASK_EACH_H_

#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "common/base/mutex.h"

namespace flotilla::toolkit {

// Calls `ask(item, callback)` for each item, and returns the answers in the same order.
template <typename Answer, typename Items, typename Ask>
std::vector<Answer> AskEach(const Items& items, Ask ask) {
  // Hundreds of handshakes at once would run into their timeouts, and look like failures.
  constexpr size_t kAtOnce = 48;
  constexpr std::chrono::milliseconds kPauseBeyond(4);
  struct State {
    Mutex mutex;
    CondVar answered;
    size_t open = 0;
    std::vector<Answer> answers;
  };
  const auto state = std::make_shared<State>();
  state->answers.resize(items.size());
  for (size_t i = 0; i < items.size(); ++i) {
    {
      MutexLock lock(state->mutex);
      if (state->open++ >= kAtOnce) state->answered.WaitFor(state->mutex, kPauseBeyond);
    }
    ask(items[i], [state, i](Answer answer) {
      MutexLock lock(state->mutex);
      state->answers[i] = std::move(answer);
      --state->open;
      state->answered.NotifyAll();
    });
  }
  MutexLock lock(state->mutex);
  while (state->open > 0) state->answered.Wait(state->mutex);
  return std::move(state->answers);
}

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_ASK_EACH_H_
