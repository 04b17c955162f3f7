// Of all that strikes in a seed that broke a promise, the little that it takes: so that whoever
// looks for the cause reads three events and not forty.
#ifndef FLOTILLA_TESTS_SIM_SHORTEST_H_
#define FLOTILLA_TESTS_SIM_SHORTEST_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "tests/sim/plan.h"

namespace flotilla::sim {

using Strikes = std::set<uint32_t>;

// Leaves out what is not needed for `breaks` to stay true, in pieces that get smaller, and asks it
// `tries` times at most. Nullopt: not even all strikes up to `last` do.
std::optional<Strikes> FewestStrikes(uint32_t last, int tries,
                                     const std::function<bool(const Strikes&)>& breaks);

struct ShortestRun {
  Strikes strikes;
  // What is to be said of it.
  std::string text;
};

// What `text` says was broken, without the numbers and names of this run.
std::string KindOfViolation(const std::string& text);

// The fewest strikes with which the plan's seed still breaks the same kind of promise as `text`
// tells. Each try is a process of its own, which may die. Nullopt: it does not happen again, or the
// plan has chosen its strikes already.
std::optional<ShortestRun> FindShortest(const Plan& plan, env::Duration faulty, int tries,
                                        const std::string& text);

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_SHORTEST_H_
