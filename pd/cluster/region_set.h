// A set of regions from which any one can be picked at once: how schedulers find a region of a
// store among a million.
//
// The order is that of the changes, not of a hash: the same changes lead to the same choices.
#ifndef FLOTILLA_PD_CLUSTER_REGION_SET_H_
#define FLOTILLA_PD_CLUSTER_REGION_SET_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/base/ids.h"

namespace flotilla::pd {

class RegionSet {
 public:
  // Nothing changes when it is there already.
  void Insert(RegionId region) {
    const auto place = static_cast<uint32_t>(regions_.size());
    if (places_.emplace(region, place).second) regions_.push_back(region);
  }
  // The last one takes its place. Nothing changes when it is not there.
  void Erase(RegionId region) {
    const auto it = places_.find(region);
    if (it == places_.end()) return;
    const size_t place = it->second;
    places_.erase(it);
    const RegionId last = regions_.back();
    regions_.pop_back();
    if (last == region) return;
    regions_[place] = last;
    places_[last] = static_cast<uint32_t>(place);
  }
  void Set(RegionId region, bool is_in) { is_in ? Insert(region) : Erase(region); }

  bool contains(RegionId region) const { return places_.contains(region); }
  size_t size() const { return regions_.size(); }
  // REQUIRES: i < size().
  RegionId at(size_t i) const { return regions_[i]; }
  const std::vector<RegionId>& ids() const { return regions_; }

 private:
  std::vector<RegionId> regions_;
  absl::flat_hash_map<RegionId, uint32_t> places_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_CLUSTER_REGION_SET_H_
