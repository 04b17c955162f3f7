#include "tests/pd/scale/uneven_run.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"

namespace flotilla::pd {

UnevenRun::UnevenRun(UnevenPlan plan)
    : plan_(std::move(plan)),
      coordinator_(
          {&cluster_, &operators_, &streams_, &board_}, env::Random(plan_.seed),
          [this](uint32_t count, auto done) {
            std::move(done)(std::exchange(next_id_, next_id_ + count));
          },
          [](StoreId) {}) {
  for (const UnevenPlan::Store& store : plan_.stores) fleet_.AddStore("", store.capacity);
  if (plan_.has_late_statistics) fleet_.DelayStatistics();
  for (uint64_t id = 1; id <= plan_.first_stores; ++id) Register(id);
  AddRegions();
}

void UnevenRun::AddRegions() {
  std::vector<std::string> starts = {""};
  while (starts.size() < plan_.regions.size() - plan_.arcs)
    starts.push_back(absl::StrFormat("%08d", starts.size()));
  RuleList rules;
  if (plan_.ssd_regions > 0) {
    PlacementRule& rule = rules.emplace_back(DefaultRule(plan_.schedule.replica));
    rule.set_id("ssd");
    rule.set_index(1);
    rule.set_override(true);
    rule.set_end_key(starts[plan_.ssd_regions]);
    rule.add_constraints()->set_key("disk");
    rule.mutable_constraints(0)->add_values("ssd");
  }
  auto directives = std::make_shared<Directives>(plan_.schedule, rules);
  for (const std::string& name : plan_.resumed) directives->switches[name] = {};
  if (plan_.arcs > 0) {
    const HashRing& ring = directives->rings[KeyspaceId(1)] = {KeyspaceId(1), plan_.arcs};
    starts.push_back(ring.range().start);
    for (const std::string& border : ring.Borders()) starts.push_back(border);
  }
  board_.Put(std::move(directives));
  starts.emplace_back();
  for (size_t i = 0; i < plan_.regions.size(); ++i) {
    metapb::Region region;
    region.set_id(kFirstPlannedRegion + i);
    region.set_start_key(starts[i]);
    region.set_end_key(starts[i + 1]);
    for (const uint64_t store : plan_.regions[i].stores) {
      metapb::Peer& peer = *region.add_peers();
      peer.set_id(next_id_++);
      peer.set_store_id(store);
    }
    fleet_.AddRegion(region, plan_.regions[i].bytes, plan_.regions[i].is_hot);
  }
}

void UnevenRun::Register(uint64_t id) {
  const UnevenPlan::Store& store = plan_.StoreAt(id);
  metapb::Store meta;
  meta.set_id(id);
  cluster_.PutStore(meta);
  cluster_.PutSettings(StoreId(id), {.leader_weight = store.weight,
                                     .region_weight = store.weight,
                                     .labels = {{"zone", absl::StrCat(store.zone)},
                                                {"host", absl::StrCat(id)},
                                                {"disk", store.has_ssd ? "ssd" : "hdd"}}});
  streams_.Bind(StoreId(id), instructions_);
}

void UnevenRun::Apply(const UnevenPlan::Event& event) {
  check_.OnEvent(event, clock_.Now());
  switch (event.kind) {
    case UnevenPlan::Event::kJoin:
      return Register(event.store);
    case UnevenPlan::Event::kLoss:
      return fleet_.Kill({event.store}, clock_.Now());
    case UnevenPlan::Event::kReturn:
      return fleet_.Revive({event.store}, clock_.Now());
    case UnevenPlan::Event::kDrain:
      metapb::Store meta = cluster_.GetStore(StoreId(event.store))->meta;
      meta.set_state(metapb::Offline);
      cluster_.PutStore(meta);
  }
}

absl::Status UnevenRun::Step() {
  clock_.Advance(kFleetStep);
  const env::Instant now = clock_.Now();
  for (const UnevenPlan::Event& event : plan_.events) {
    const env::Instant due = begin_ + std::chrono::seconds(event.second);
    if (now <= due) busy_at_ = now;
    if (now == due) Apply(event);
  }
  fleet_.Step(now);
  Fleet::Region report;
  for (const std::string& bytes : fleet_.TakeRegionReports(SIZE_MAX, now)) {
    CHECK(report.ParseFromString(bytes));
    const RegionPtr region = RegionFromHeartbeat(report);
    RETURN_IF_ERROR(cluster_.PutRegion(region).status());
    coordinator_.Push(*region);
  }
  // PD refuses the reports of the stores that have not joined yet.
  for (const pdpb::StoreStats& stats : fleet_.TakeStoreReports())
    cluster_.OnStoreHeartbeat(stats).IgnoreError();
  if (now >= begin_) coordinator_.Tick();
  if (operators_.running_count() > 0) busy_at_ = now;
  for (const pdpb::RegionHeartbeatResponse& told : instructions_->Take()) {
    const metapb::Region before = fleet_.RegionAt(told.region_id()).region();
    fleet_.Obey(told, now);
    if (told.has_transfer_leader()) continue;
    moved_at_ = now;
    RETURN_IF_ERROR(check_.OnChange(before, now));
  }
  return absl::OkStatus();
}

absl::Status UnevenRun::RunFor(env::Duration duration) {
  const env::Instant end = std::max(clock_.Now(), begin_) + duration;
  while (clock_.Now() < end) RETURN_IF_ERROR(Step());
  return absl::OkStatus();
}

absl::Status UnevenRun::RunToRest() {
  using std::chrono::minutes;
  while (clock_.Now() - begin_ < minutes(120)) {
    RETURN_IF_ERROR(RunFor(std::chrono::seconds(20)));
    // This outlasts the wait for a failed store, and the interval of all reports.
    if (clock_.Now() - busy_at_ < std::chrono::seconds(70)) continue;
    // Schedulers draw samples, so they may take a while to find the last move.
    absl::Status settled = check_.CheckSettled();
    if (settled.ok() || clock_.Now() - busy_at_ > minutes(5)) return settled;
  }
  return absl::InternalError("the cluster does not come to rest");
}

}  // namespace flotilla::pd
