#include "client/cli/admin/ring.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>
#include <utility>

#include "client/sdk/partitioning.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

// Where a region begins or ends on the ring: within the arc, when `is_inside`.
struct Border {
  uint32_t arc;
  bool is_inside;
};

// `none`: where a boundary lies that is not the keyspace's.
Border BorderAt(const client::KeyCodec& codec, const std::string& region_key, Border none) {
  const auto bounds = codec.ToRequestBounds({region_key, ""});
  if (region_key.empty() || !bounds.ok()) return none;
  const auto place = codec.PlaceOf(bounds->start);
  if (!place.ok() || place->arc >= codec.arcs()) return none;
  return {place->arc, !place->user_key.empty()};
}

// A split arc is attributed to its regions in equal parts, because their keys give no length.
void MeasureParts(const client::KeyCodec& codec, const std::vector<pdpb::Region>& regions,
                  std::vector<RingPart>& parts) {
  std::vector<uint32_t> first(regions.size());
  std::vector<uint32_t> last(regions.size());
  std::vector<uint32_t> regions_of_arc(codec.arcs());
  for (size_t i = 0; i < regions.size(); ++i) {
    const Border begin = BorderAt(codec, regions[i].region().start_key(), {0, false});
    const Border end = BorderAt(codec, regions[i].region().end_key(), {codec.arcs(), false});
    first[i] = begin.arc;
    last[i] = std::max(begin.arc, end.is_inside || end.arc == 0 ? end.arc : end.arc - 1);
    for (uint32_t arc = first[i]; arc <= last[i]; ++arc) ++regions_of_arc[arc];
  }
  double position = 0;
  for (size_t i = 0; i < regions.size(); ++i) {
    parts[i].begin = position;
    for (uint32_t arc = first[i]; arc <= last[i]; ++arc) position += 1.0 / regions_of_arc[arc];
    parts[i].end = position;
  }
}

RingPart MakePart(const pdpb::Region& region) {
  RingPart part;
  part.region = region.region().id();
  part.leader = region.leader().store_id();
  for (const metapb::Peer& peer : region.region().peers()) {
    const bool leads = part.leader != 0 && peer.store_id() == part.leader;
    part.stores.insert(leads ? part.stores.begin() : part.stores.end(), peer.store_id());
  }
  return part;
}

// Shares of `total` in proportion to the weights, but none above `max`: what is too much for one
// goes to the others.
void ShareFairly(double total, double max, std::vector<RingStore>& stores) {
  std::vector<RingStore*> open;
  for (RingStore& store : stores) {
    store.fair = 0;
    if (store.is_open && store.weight > 0) open.push_back(&store);
  }
  std::sort(open.begin(), open.end(),
            [](const RingStore* a, const RingStore* b) { return a->weight > b->weight; });
  double weights = 0;
  for (const RingStore* store : open) weights += store->weight;
  for (RingStore* store : open) {
    store->fair = std::min(max, total * store->weight / weights);
    total -= store->fair;
    weights -= store->weight;
  }
}

absl::StatusOr<std::vector<steering::v1::RegionSize>> CountRegions(
    client::RegionAdmin& counting, const std::vector<pdpb::Region>& regions) {
  const KeyRange whole = counting.codec().WholeRange();
  std::vector<KeyRange> ranges;
  for (const pdpb::Region& region : regions) {
    ASSIGN_OR_RETURN(KeyRange range, counting.codec().ToRequestBounds(
                                         {region.region().start_key(), region.region().end_key()}));
    // A region that was not cut yet reaches beyond the keyspace.
    if (range.start < whole.start) range.start = whole.start;
    if (range.end.empty() || range.end > whole.end) range.end = whole.end;
    ranges.push_back(std::move(range));
  }
  ASSIGN_OR_RETURN(const std::vector<client::Checksum> counts, counting.Count(ranges));
  std::vector<steering::v1::RegionSize> sizes(regions.size());
  for (size_t i = 0; i < regions.size(); ++i) {
    sizes[i].set_region_id(regions[i].region().id());
    sizes[i].set_approximate_keys(counts[i].keys);
    sizes[i].set_approximate_bytes(counts[i].bytes);
  }
  return sizes;
}

}  // namespace

bool RingPart::IsOn(uint64_t store) const {
  return std::find(stores.begin(), stores.end(), store) != stores.end();
}

double Ring::replicas() const {
  double sum = 0;
  for (const RingPart& part : parts) sum += part.length() * static_cast<double>(part.stores.size());
  return sum;
}

void CountStores(Ring& ring) {
  std::map<uint64_t, RingStore*> by_id;
  for (RingStore& store : ring.stores) {
    store.held = store.led = 0;
    store.keys = store.bytes = 0;
    by_id[store.id] = &store;
  }
  for (const RingPart& part : ring.parts) {
    for (const uint64_t id : part.stores) {
      const auto it = by_id.find(id);
      if (it == by_id.end()) continue;
      it->second->held += part.length();
      if (id == part.leader) it->second->led += part.length();
      it->second->keys += part.keys;
      it->second->bytes += part.bytes;
    }
  }
  ShareFairly(ring.replicas(), ring.arcs, ring.stores);
}

Ring MakeRing(std::string keyspace, const RingSources& sources) {
  Ring ring;
  ring.keyspace = std::move(keyspace);
  ring.keyspace_id = sources.codec.keyspace();
  ring.arcs = sources.codec.arcs();
  ring.has_sizes = !sources.sizes.empty();
  for (const pdpb::Region& region : sources.regions) ring.parts.push_back(MakePart(region));
  MeasureParts(sources.codec, sources.regions, ring.parts);
  std::map<uint64_t, const steering::v1::RegionSize*> sizes;
  for (const steering::v1::RegionSize& size : sources.sizes) sizes[size.region_id()] = &size;
  for (RingPart& part : ring.parts) {
    if (const auto it = sizes.find(part.region); it != sizes.end()) {
      part.keys = it->second->approximate_keys();
      part.bytes = it->second->approximate_bytes();
    } else if (ring.has_sizes) {
      ++ring.unheard;
    }
  }
  for (const steering::v1::StoreDetail& detail : sources.stores) {
    RingStore store;
    store.id = detail.store().id();
    if (detail.settings().has_region_weight()) store.weight = detail.settings().region_weight();
    store.is_open = !detail.settings().cordoned() &&
                    (detail.state() == "up" || detail.state() == "disconnected");
    ring.stores.push_back(store);
  }
  std::sort(ring.stores.begin(), ring.stores.end(),
            [](const RingStore& a, const RingStore& b) { return a.id < b.id; });
  CountStores(ring);
  return ring;
}

absl::StatusOr<Ring> LoadRing(client::Admin& admin, std::string_view keyspace,
                              client::RegionAdmin* counting) {
  ASSIGN_OR_RETURN(const keyspacepb::KeyspaceMeta meta, admin.KeyspaceByName(keyspace));
  ASSIGN_OR_RETURN(const client::KeyCodec codec, client::CodecOf(meta));
  if (!codec.is_hashed()) {
    return absl::FailedPreconditionError(fmt::format(
        "the keyspace {} is partitioned by range and has no ring; `flotilla region list "
        "--keyspace {}` shows its regions",
        keyspace, keyspace));
  }
  RingSources sources{codec, {}, {}, {}};
  const KeyRange range = codec.ToRegionRange(codec.WholeRange());
  ASSIGN_OR_RETURN(sources.regions, admin.Regions(range));
  ASSIGN_OR_RETURN(sources.stores, admin.steering().Stores());
  if (counting != nullptr) {
    ASSIGN_OR_RETURN(sources.sizes, CountRegions(*counting, sources.regions));
  } else {
    ASSIGN_OR_RETURN(sources.sizes, admin.steering().RegionSizes(range));
  }
  return MakeRing(std::string(keyspace), sources);
}

RingPlan ApplyPlan(const Ring& ring, const RingChange& change,
                   const steering::v1::GetRingPlanResponse& planned) {
  RingPlan plan{.after = ring};
  std::map<uint64_t, RingPart*> parts;
  for (RingPart& part : plan.after.parts) parts[part.region] = &part;
  for (const auto& move : planned.moves()) {
    const auto it = parts.find(move.region_id());
    if (it == parts.end()) continue;
    RingPart& part = *it->second;
    std::erase(part.stores, move.from_store());
    if (move.to_store() == 0 || part.IsOn(move.to_store())) continue;
    part.stores.push_back(move.to_store());
    plan.moved += part.length();
    plan.moved_bytes += part.bytes;
  }
  const uint64_t removed = change.removed_store.value_or(0);
  for (RingPart& part : plan.after.parts) {
    const auto leader = planned.leaders().find(part.region);
    if (leader != planned.leaders().end()) part.leader = leader->second;
    if (std::erase(part.stores, removed) == 0) continue;
    plan.homeless += part.length();
    if (part.leader == removed) part.leader = part.stores.empty() ? 0 : part.stores.front();
  }
  std::erase_if(plan.after.stores, [removed](const RingStore& s) { return s.id == removed; });
  if (change.added_weight) {
    plan.after.stores.push_back({.id = kNewStore, .weight = *change.added_weight});
  }
  CountStores(plan.after);
  return plan;
}

absl::StatusOr<RingPlan> LoadPlan(client::Admin& admin, const Ring& ring,
                                  const RingChange& change) {
  steering::v1::GetRingPlanRequest request;
  request.set_keyspace_id(ring.keyspace_id.value());
  request.set_added_weight(change.added_weight.value_or(0));
  request.set_removed_store(change.removed_store.value_or(0));
  ASSIGN_OR_RETURN(const auto planned, admin.steering().RingPlan(std::move(request)));
  // PD may have finished after `ring` was read.
  if (ring.parts.size() < ring.arcs) {
    return absl::FailedPreconditionError("no plan yet: the arcs are still being cut");
  }
  return ApplyPlan(ring, change, planned);
}

}  // namespace flotilla::cli
