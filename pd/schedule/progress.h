// Says how far growths, drains and repairs have come, how long they will take, and what stops them.
//
// Not thread-safe.
#ifndef FLOTILLA_PD_SCHEDULE_PROGRESS_H_
#define FLOTILLA_PD_SCHEDULE_PROGRESS_H_

#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "flotilla/liveness.pb.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {

class Progress {
 public:
  using Notes = std::vector<liveness::v1::HealthReport::Finding>;

  void OnLacking(const Lacking& lacking, env::Instant now);
  // Sets `awaits_ring`.
  void AddTo(Influence& influence) const;
  // The estimates need a call every few seconds.
  Notes Describe(const ScheduleView& view);

 private:
  struct Task {
    double most_left = 0;
    // What was left at several recent times.
    std::deque<std::pair<env::Instant, double>> history;
    env::Instant advanced_at;
  };
  struct Lack {
    double bytes = 0;
    env::Instant seen_at;
  };

  const Task& Track(const std::string& name, double left, env::Instant now);
  // Such as "35 % done, about 12 min left".
  static std::string Estimate(const Task& task);
  void DescribeLeaving(const ScheduleView& view, bool drains, Notes& notes);
  void DescribeGrowth(const ScheduleView& view, Notes& notes);
  void DescribeImbalance(const ScheduleView& view, Notes& notes);

  std::map<std::string, Task> tasks_;
  std::map<std::pair<StoreId, std::optional<KeyspaceId>>, Lack> lacks_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_PROGRESS_H_
