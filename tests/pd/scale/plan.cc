#include "tests/pd/scale/plan.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "pd/meta/meta_commands.h"

namespace flotilla::pd {
namespace {

constexpr uint64_t kMaxRegions = 10'000'000;
constexpr uint64_t kRegionBytes = 64 * kMiB;

}  // namespace

uint64_t Plan::all_stores() const { return stores + (joins() ? changed_stores : 0); }

std::string Plan::ZoneOf(uint64_t store) const {
  return zones == 0 ? "" : absl::StrCat("zone", (store - 1) % zones);
}

double Plan::WeightOf(uint64_t store) const {
  return store > stores ? 1 : weights[(store - 1) % weights.size()];
}

absl::Status Plan::Check() const {
  const auto wrong = [](const auto&... words) {
    return absl::InvalidArgumentError(absl::StrCat(words...));
  };
  if (stores < Plan::kReplicas || all_stores() > kMaxStores) {
    return wrong(all_stores(), " stores: there must be from ", Plan::kReplicas, " to ", kMaxStores);
  }
  if (regions < 2 * stores || regions > kMaxRegions) {
    return wrong(regions, " regions: there must be at least 2 a store and at most ", kMaxRegions);
  }
  if (zones != 0 && (zones < Plan::kReplicas || stores % zones != 0)) {
    return wrong(zones, " zones: at least ", Plan::kReplicas,
                 " are needed, with as many stores in each");
  }
  if (weights.empty() || *std::min_element(weights.begin(), weights.end()) <= 0) {
    return wrong("weights must be above 0");
  }
  if (speed.bytes_a_second == 0) return wrong("without a network no replica can be made");
  if (speed.transfers_a_second == 0) return wrong("stores must be able to elect leaders");
  if (scenario != Scenario::kLoss) return absl::OkStatus();
  if (changed_stores > 1 && (zones == 0 || changed_stores > stores / zones)) {
    return wrong(changed_stores, " stores die: they must be of one zone, or regions are lost");
  }
  return absl::OkStatus();
}

Layout::Layout(const Plan& plan, env::Random random)
    : stores_(plan.stores),
      zones_(std::max(plan.zones, Plan::kReplicas)),
      // Hashes fall on all arcs alike.
      are_alike_(plan.scenario == Scenario::kRing),
      random_(random) {}

Layout::Place Layout::Next() {
  const uint64_t first = next_++ % stores_;
  if (first == 0) {
    // Size and distances hold for a round, in which every store is each of the three once. The
    // distances are 1 and 2 by the number of zones, so that no two are in one zone, and smaller
    // than the ring.
    const uint64_t turns = stores_ / zones_;
    second_ = 1 + zones_ * random_.Uniform(turns);
    third_ = 2 + zones_ * random_.Uniform(turns);
    bytes_ = are_alike_ ? kRegionBytes : random_.Between(kRegionBytes / 2, kRegionBytes * 3 / 2);
  }
  return {{first + 1, (first + second_) % stores_ + 1, (first + third_) % stores_ + 1}, bytes_};
}

}  // namespace flotilla::pd
