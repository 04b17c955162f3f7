#include "pd/api/split_api.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/auth/caller.h"
#include "pd/api/audit.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

// A request may make thousands.
constexpr size_t kMaxAuditedRegions = 10;

absl::Status CheckAsk(const LeaderState& state, const pdpb::AskBatchSplitRequest& request) {
  if (request.split_count() == 0 || request.split_count() > kMaxSplitCount) {
    return absl::InvalidArgumentError(absl::StrCat("split count ", request.split_count(),
                                                   ", should be in [1, ", kMaxSplitCount, "]"));
  }
  const metapb::Region& region = request.region();
  if (region.peers_size() == 0 || region.peers_size() > 64) {
    return absl::InvalidArgumentError(
        absl::StrCat(DescribeRegion(region), " has ", region.peers_size(), " peers"));
  }
  const RegionPtr known = state.cluster.GetRegion(RegionId(region.id()));
  if (known != nullptr && (known->version() > region.region_epoch().version() ||
                           known->conf_ver() > region.region_epoch().conf_ver())) {
    return absl::FailedPreconditionError(absl::StrCat("invalid region epoch of ",
                                                      DescribeRegion(region), ", PD has ",
                                                      DescribeRegion(known->meta)));
  }
  return absl::OkStatus();
}

template <typename Keys>
absl::StatusOr<std::vector<std::string>> CheckedKeys(const Keys& keys) {
  if (keys.empty() || keys.size() > kMaxSplitKeys) {
    return absl::InvalidArgumentError(
        absl::StrCat(keys.size(), " split keys, should be 1 to ", kMaxSplitKeys));
  }
  std::vector<std::string> checked;
  for (const std::string& key : keys) {
    if (key.empty()) return absl::InvalidArgumentError("a region cannot be split at the empty key");
    checked.push_back(key);
  }
  // Clients send them in any order, and some twice.
  std::sort(checked.begin(), checked.end());
  checked.erase(std::unique(checked.begin(), checked.end()), checked.end());
  return checked;
}

// Those at which no region begins.
std::vector<std::string> NewBoundaries(const Cluster& cluster, std::vector<std::string> keys) {
  std::erase_if(keys, [&cluster](const std::string& key) {
    const RegionPtr region = cluster.GetRegionByKey(key);
    return region != nullptr && region->start() == key;
  });
  return keys;
}

// "region 7 from 7200000161, ...": of the keys at which a region begins now.
std::string DescribeNewRegions(const Cluster& cluster, const std::vector<std::string>& keys) {
  std::vector<std::string> regions;
  size_t more = 0;
  for (const std::string& key : keys) {
    const RegionPtr region = cluster.GetRegionByKey(key);
    if (region == nullptr || region->start() != key) continue;
    if (regions.size() == kMaxAuditedRegions) {
      ++more;
    } else {
      regions.push_back(
          absl::StrCat("region ", region->id().value(), " from ", absl::BytesToHexString(key)));
    }
  }
  if (more > 0) regions.push_back(absl::StrCat(more, " more"));
  return absl::StrJoin(regions, ", ");
}

// TiDB splits off every table and partition that it creates, which is no act of administration.
bool HoldsTablesOfTidb(const MetaReader& reader, const metapb::Region& region) {
  return KeyRange{"t", "u"}.Overlaps({region.start_key(), region.end_key()}) &&
         MustRead(reader.Gc()).tidb_since_ms() != 0;
}

uint64_t Percentage(size_t part, size_t whole) { return whole == 0 ? 100 : part * 100 / whole; }

// A user must own some keys of each region.
absl::Status CheckOwns(const auth::Caller* caller, const Cluster& cluster,
                       const std::vector<RegionId>& ids) {
  if (caller == nullptr || !caller->rights.has_value()) return absl::OkStatus();
  const auth::KeySet& owned = caller->rights->boundaries(auth::kOwner);
  for (const RegionId id : ids) {
    const RegionPtr region = cluster.GetRegion(id);
    if (region == nullptr || owned.Hull({region->start(), region->end()}).has_value()) continue;
    return caller->Refuse(absl::StrCat("lacks the right owner on the keys of region ", id.value()));
  }
  return absl::OkStatus();
}

// Starts the operators that scatter regions. New replicas need ids, which may arrive later and on
// other threads, so it reports once the last callback has released it.
class Scattering {
 public:
  using OnFailed = absl::AnyInvocable<void(const std::vector<RegionId>&) &&>;

  static void Run(const std::shared_ptr<LeaderState>& state, std::vector<RegionId> ids,
                  OnFailed done) {
    const auto self = std::make_shared<Scattering>(std::move(done));
    std::ranges::sort(ids);
    ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
    for (size_t next = 0; next < ids.size();) {
      std::vector<Operator> operators;
      state->coordinator->Look([&](const ScheduleView& view) {
        std::vector<RegionPtr> regions;
        for (; next < ids.size() && regions.size() < kMaxScattered; ++next) {
          RegionPtr region = view.cluster.regions.Find(ids[next]);
          if (region != nullptr && region->HasLeader()) {
            regions.push_back(std::move(region));
          } else {
            self->Fail(ids[next]);
          }
        }
        operators = Scatter(view, regions);
      });
      uint32_t wanted = 0;
      for (const Operator& op : operators) wanted += WantedIds(op);
      auto start = [self, state, operators = std::move(operators)](
                       const absl::StatusOr<uint64_t>& first) mutable {
        uint64_t id = first.value_or(0);
        for (Operator& op : operators) {
          const RegionId region = op.region_id;
          const bool has_ids = GiveIds(op, [&] { return PeerId(first.ok() ? id++ : 0); });
          if (!has_ids || !state->operators.Add(std::move(op)).ok()) self->Fail(region);
        }
      };
      wanted == 0 ? start(0) : state->ids->Allocate(wanted, std::move(start));
    }
  }

  explicit Scattering(OnFailed done) : done_(std::move(done)) {}
  ~Scattering() { std::move(done_)(failed_); }

 private:
  void Fail(RegionId region) {
    MutexLock lock(mutex_);
    failed_.push_back(region);
  }

  OnFailed done_;
  Mutex mutex_;
  std::vector<RegionId> failed_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

void SplitApi::AskBatchSplit(const pdpb::AskBatchSplitRequest& request,
                             pdpb::AskBatchSplitResponse* response, rpc::Done done) {
  const auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  if (absl::Status status = CheckAsk(*state, request); !status.ok()) {
    return FinishWithError(status, response->mutable_header(), std::move(done));
  }
  const uint32_t regions = request.split_count();
  const auto peers = static_cast<uint32_t>(request.region().peers_size());
  std::optional<AuditNote> note;
  if (request.reason() == pdpb::ADMIN && !HoldsTablesOfTidb(store_->reader(), request.region())) {
    note.emplace(request.header(), "begin to split",
                 absl::StrCat("region ", request.region().id()));
  }
  auto on_ids = [this, state, regions, peers, note = std::move(note), response,
                 done = std::move(done)](absl::StatusOr<uint64_t> first) mutable {
    if (!first.ok()) {
      return FinishWithError(first.status(), response->mutable_header(), std::move(done));
    }
    uint64_t next = *first;
    std::vector<uint64_t> made;
    for (uint32_t i = 0; i < regions; ++i) {
      pdpb::SplitID* ids = response->add_ids();
      made.push_back(next);
      ids->set_new_region_id(next++);
      for (uint32_t j = 0; j < peers; ++j) ids->add_new_peer_ids(next++);
    }
    if (note.has_value()) {
      RecordAudit(store_, *state, note->Add("new regions", "", absl::StrJoin(made, ", ")).Take());
    }
    std::move(done)(absl::OkStatus());
  };
  state->ids->Allocate(regions * (1 + peers), std::move(on_ids));
}

void SplitApi::ReportBatchSplit(const pdpb::ReportBatchSplitRequest& request,
                                pdpb::ReportBatchSplitResponse* response, rpc::Done done) {
  const auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  std::move(done)(absl::OkStatus());
}

template <typename Request, typename Response, typename OnSplit>
void SplitApi::SplitThen(const Request& request, Response* response, rpc::Done done,
                         OnSplit on_split) {
  const auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  absl::StatusOr<std::vector<std::string>> keys = CheckedKeys(request.split_keys());
  if (!keys.ok()) {
    return FinishWithError(keys.status(), response->mutable_header(), std::move(done));
  }
  const size_t count = keys->size();
  std::vector<std::string> boundaries = NewBoundaries(state->cluster, *keys);
  state->coordinator->splits().SplitAt(
      *std::move(keys), clock_->Now() + kSplitPatience,
      [this, state, count, boundaries = std::move(boundaries),
       note = AuditNote(request.header(), "split", "regions"), response, on_split,
       done = std::move(done)](absl::StatusOr<SplitOutcome> outcome) mutable {
        if (!outcome.ok()) return std::move(done)(outcome.status());
        note.Add("new", "", DescribeNewRegions(state->cluster, boundaries));
        RecordAudit(store_, *state, note.Take());
        for (const RegionId region : outcome->regions) response->add_regions_id(region.value());
        on_split(state, *outcome, Percentage(outcome->finished_keys, count), std::move(done));
      });
}

void SplitApi::SplitRegions(const pdpb::SplitRegionsRequest& request,
                            pdpb::SplitRegionsResponse* response, rpc::Done done) {
  SplitThen(request, response, std::move(done),
            [response](const auto&, const SplitOutcome&, uint64_t percentage, rpc::Done finish) {
              response->set_finished_percentage(percentage);
              std::move(finish)(absl::OkStatus());
            });
}

void SplitApi::ScatterRegion(const pdpb::ScatterRegionRequest& request,
                             pdpb::ScatterRegionResponse* response, rpc::Admitted call) {
  rpc::Done& done = call.done;
  const auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  std::vector<RegionId> regions;
  for (const uint64_t id : request.regions_id()) regions.emplace_back(id);
  if (regions.empty()) {
    // The older form, which names one region: it must be known.
    const RegionId id(request.region_id());
    if (state->cluster.GetRegion(id) == nullptr) {
      SetHeaderError(response->mutable_header(), pdpb::REGION_NOT_FOUND,
                     absl::StrCat("region ", id.value(), " not found"));
      return std::move(done)(absl::OkStatus());
    }
    regions.push_back(id);
  }
  if (absl::Status status = CheckOwns(call.caller.get(), state->cluster, regions); !status.ok()) {
    return std::move(done)(std::move(status));
  }
  Scattering::Run(
      state, regions,
      [response, all = regions.size(), done = std::move(done)](const auto& failed) mutable {
        for (const RegionId id : failed) response->add_failed_regions_id(id.value());
        response->set_finished_percentage(Percentage(all - failed.size(), all));
        std::move(done)(absl::OkStatus());
      });
}

void SplitApi::SplitAndScatterRegions(const pdpb::SplitAndScatterRegionsRequest& request,
                                      pdpb::SplitAndScatterRegionsResponse* response,
                                      rpc::Done done) {
  SplitThen(request, response, std::move(done),
            [response](const auto& state, const SplitOutcome& outcome, uint64_t percentage,
                       rpc::Done finish) {
              response->set_split_finished_percentage(percentage);
              Scattering::Run(
                  state, outcome.regions,
                  [response, all = outcome.regions.size(),
                   finish = std::move(finish)](const auto& failed) mutable {
                    response->set_scatter_finished_percentage(Percentage(all - failed.size(), all));
                    std::move(finish)(absl::OkStatus());
                  });
            });
}

void SplitApi::GetOperator(const pdpb::GetOperatorRequest& request,
                           pdpb::GetOperatorResponse* response, rpc::Done done) {
  const auto state = guard_->EnterWithRegions(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const std::optional<OperatorRecord> record =
      state->operators.Status(RegionId(request.region_id()));
  if (!record.has_value()) {
    SetHeaderError(response->mutable_header(), pdpb::REGION_NOT_FOUND,
                   absl::StrCat("no operator of region ", request.region_id(), " is remembered"));
  } else {
    response->set_region_id(request.region_id());
    response->set_desc(record->desc);
    response->set_status(record->status);
    response->set_kind(std::string(KindName(record->kind)));
  }
  std::move(done)(absl::OkStatus());
}

}  // namespace flotilla::pd
