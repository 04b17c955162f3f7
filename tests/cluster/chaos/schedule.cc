#include "tests/cluster/chaos/schedule.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

namespace flotilla::chaos {

Schedule DrawSchedule(const std::vector<Fault>& faults, const Targets& targets,
                      std::chrono::milliseconds length, std::chrono::milliseconds every,
                      env::Random random) {
  Schedule schedule;
  std::vector<const Fault*> turn;
  int64_t at = 0;
  while (!faults.empty()) {
    at += DrawMs(random, every.count() / 2, every.count() * 3 / 2);
    if (at >= length.count()) break;
    if (turn.empty()) {
      for (const Fault& fault : faults) turn.push_back(&fault);
    }
    const size_t i = random.Uniform(turn.size());
    Strike strike;
    strike.at_ms = at;
    strike.fault = turn[i]->name;
    turn[i]->draw(targets, random, &strike);
    schedule.push_back(std::move(strike));
    turn.erase(turn.begin() + static_cast<std::ptrdiff_t>(i));
  }
  return schedule;
}

toolkit::Json ToJson(const Schedule& schedule) {
  toolkit::Json list = toolkit::Json::array();
  for (const Strike& strike : schedule) {
    list.push_back({{"at_ms", strike.at_ms},
                    {"for_ms", strike.for_ms},
                    {"fault", strike.fault},
                    {"nodes", strike.nodes},
                    {"value", strike.value}});
  }
  return list;
}

absl::StatusOr<Schedule> ScheduleFrom(const toolkit::Json& json, const std::vector<Fault>& faults,
                                      const Targets& targets) {
  const Names all = targets.all();
  Schedule schedule;
  for (const toolkit::Json& one : json) {
    Strike strike;
    for (const char* name : {"at_ms", "for_ms", "fault", "nodes", "value"}) {
      if (!one.contains(name)) {
        return absl::InvalidArgumentError(fmt::format("{} has no {}", one.dump(), name));
      }
    }
    strike.at_ms = one.at("at_ms").get<int64_t>();
    strike.for_ms = one.at("for_ms").get<int64_t>();
    strike.fault = one.at("fault").get<std::string>();
    strike.value = one.at("value").get<int64_t>();
    for (const toolkit::Json& node : one.at("nodes")) strike.nodes.push_back(node);
    const bool known = std::any_of(faults.begin(), faults.end(),
                                   [&](const Fault& fault) { return fault.name == strike.fault; });
    if (!known) return absl::InvalidArgumentError("there is no fault " + strike.fault);
    for (const std::string& node : strike.nodes) {
      if (std::find(all.begin(), all.end(), node) == all.end()) {
        return absl::InvalidArgumentError(
            fmt::format("{} strikes at {}, which is no node", strike.fault, node));
      }
    }
    schedule.push_back(std::move(strike));
  }
  std::stable_sort(schedule.begin(), schedule.end(),
                   [](const Strike& a, const Strike& b) { return a.at_ms < b.at_ms; });
  return schedule;
}

}  // namespace flotilla::chaos
