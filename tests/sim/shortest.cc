#include "tests/sim/shortest.h"

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <vector>

#include "common/base/check.h"
#include "tests/sim/report_text.h"
#include "tests/sim/simulation.h"
#include "tests/sim/workers.h"

namespace flotilla::sim {
namespace {

constexpr std::string_view kViolation = "VIOLATION: ";
// Enough to tell one check from another.
constexpr size_t kKindLength = 24;

Strikes UpTo(uint32_t last) {
  Strikes strikes;
  for (uint32_t number = 1; number <= last; ++number) strikes.insert(strikes.end(), number);
  return strikes;
}

// Without those at the positions [begin, begin + size).
Strikes Without(const Strikes& strikes, size_t begin, size_t size) {
  std::vector<uint32_t> rest(strikes.begin(), strikes.end());
  const size_t end = std::min(begin + size, rest.size());
  rest.erase(rest.begin() + static_cast<ptrdiff_t>(begin),
             rest.begin() + static_cast<ptrdiff_t>(end));
  return {rest.begin(), rest.end()};
}

// What a run of the plan in a process of its own says of a broken promise; empty: none was.
std::string RunApart(const Plan& plan, env::Duration faulty) {
  const auto run = [&](uint64_t, std::string& text) {
    // What a process says that stops itself was said the first time.
    CHECK(std::freopen("/dev/null", "w", stderr) != nullptr);
    const Report report = Simulation(plan, faulty).Run();
    if (!report.violations.empty()) text = TextOf(report);
    return report;
  };
  std::string said;
  Summary summary;
  RunInProcesses({plan.seed, 1}, 1, run, summary,
                 [&](uint64_t, const std::string& text) { said = text; });
  return said;
}

}  // namespace

std::optional<Strikes> FewestStrikes(uint32_t last, int tries,
                                     const std::function<bool(const Strikes&)>& breaks) {
  // What came behind the first strikes that suffice is not needed: there may be hundreds.
  uint32_t enough = last;
  if (--tries; !breaks(UpTo(last))) return std::nullopt;
  for (uint32_t low = 0; low < enough && tries > 0;) {
    const uint32_t middle = low + (enough - low) / 2;
    if (--tries; breaks(UpTo(middle))) {
      enough = middle;
    } else {
      low = middle + 1;
    }
  }
  Strikes needed = UpTo(enough);
  for (size_t size = (needed.size() + 1) / 2; size > 0; size /= 2) {
    for (size_t begin = 0; begin < needed.size() && tries > 0;) {
      Strikes fewer = Without(needed, begin, size);
      if (--tries; breaks(fewer)) {
        needed = std::move(fewer);
      } else {
        begin += size;
      }
    }
  }
  return needed;
}

std::string KindOfViolation(const std::string& text) {
  const size_t at = text.find(kViolation);
  if (at == std::string::npos) return "";
  std::string kind;
  for (size_t i = at + kViolation.size(); i < text.size() && kind.size() < kKindLength; ++i) {
    if (text[i] == '\n') break;
    if (std::isdigit(static_cast<unsigned char>(text[i])) == 0) kind += text[i];
  }
  return kind;
}

std::optional<ShortestRun> FindShortest(const Plan& plan, env::Duration faulty, int tries,
                                        const std::string& text) {
  if (plan.strikes.has_value()) return std::nullopt;
  const std::string kind = KindOfViolation(text);
  // More than a seed has: one comes every few milliseconds at the most.
  const auto last = static_cast<uint32_t>(std::min<int64_t>(
      1000, std::chrono::duration_cast<std::chrono::milliseconds>(faulty).count()));
  ShortestRun shortest;
  const auto breaks = [&](const Strikes& strikes) {
    Plan fewer = plan;
    fewer.strikes = strikes;
    std::string said = RunApart(fewer, faulty);
    if (KindOfViolation(said) != kind) return false;
    shortest.text = std::move(said);
    return true;
  };
  auto needed = FewestStrikes(last, tries, breaks);
  if (!needed.has_value()) return std::nullopt;
  shortest.strikes = *std::move(needed);
  return shortest;
}

}  // namespace flotilla::sim
