#include "client/backup/runtime.h"

#include <algorithm>

namespace flotilla::backup {
namespace {

// The coroutines of one call of Repeat.
struct Team {
  size_t running;
  absl::Status status = {};
  std::function<void(bool)> on_ended = nullptr;
};

client::internal::Detached WorkInTeam(Runtime& runtime, const std::function<TaskOr<bool>()>& step,
                                      Team& team) {
  for (bool has_more = true; has_more;) {
    team.status.Update(runtime.status());
    if (!team.status.ok()) break;
    const absl::StatusOr<bool> outcome = co_await step();
    team.status.Update(outcome.status());
    has_more = outcome.value_or(false);
  }
  if (--team.running == 0) team.on_ended(true);
}

}  // namespace

StatusTask Runtime::Sleep(env::Duration time) {
  co_await Await<bool>([&](auto done) { Post(time, [done] { done(true); }); });
  co_return status_;
}

StatusTask Runtime::Repeat(size_t width, const std::function<TaskOr<bool>()>& step) {
  if (width == 0) co_return absl::OkStatus();
  Team team{width};
  co_await Await<bool>([&](auto done) {
    team.on_ended = done;
    for (size_t i = 0; i < width; ++i) WorkInTeam(*this, step, team);
  });
  co_return team.status;
}

StatusTask Runtime::ForEach(size_t count, size_t width,
                            const std::function<StatusTask(size_t)>& step) {
  size_t next = 0;
  const std::function<TaskOr<bool>()> take = [&]() -> TaskOr<bool> {
    if (next == count) co_return false;
    const size_t number = next++;
    CO_RETURN_IF_ERROR(co_await step(number));
    co_return next < count;
  };
  co_return co_await Repeat(std::min(count, width), take);
}

}  // namespace flotilla::backup
