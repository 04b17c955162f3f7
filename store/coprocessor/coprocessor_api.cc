#include "store/coprocessor/coprocessor_api.h"

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <iterator>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/base/checksum.h"
#include "common/base/mutex.h"
#include "common/errors/errors.h"
#include "common/rpc/parsing_cost.h"
#include "store/coprocessor/row_source.h"
#include "store/kv/scan.h"
#include "store/request/method.h"
#include "store/tidb/plan/plan.h"
#include "store/txn/scan.h"

namespace flotilla::store {
namespace {

using tidb::Plan;

// A request within these is tried on the thread that has received it.
constexpr size_t kBriefPlanBytes = 4 << 10;
constexpr int kBriefRanges = 64;
constexpr uint64_t kBriefPageRows = 256;

// Loads each time zone once. Thread-safe.
class Zones {
 public:
  std::optional<absl::TimeZone> Find(const std::string& name) {
    if (name == "System" || name == "Local") return local_;
    MutexLock lock(mutex_);
    if (const auto found = zones_.find(name); found != zones_.end()) return found->second;
    // Abseil would take a path for a name.
    const auto is_plain = [](char c) {
      return absl::ascii_isalnum(c) || c == '/' || c == '_' || c == '+' || c == '-';
    };
    if (name.size() > kMaxNameBytes || !absl::ascii_isalpha(name[0]) ||
        !std::ranges::all_of(name, is_plain) || !IsInstalled(name) || zones_.size() >= kMaxNames) {
      return std::nullopt;
    }
    absl::TimeZone zone;
    return zones_[name] = absl::LoadTimeZone(name, &zone) ? std::optional(zone) : std::nullopt;
  }

 private:
  static constexpr size_t kMaxNameBytes = 64;
  static constexpr size_t kMaxNames = 4096;

  // Abseil remembers every name for ever. With invented ones, or with many spellings of one path, a
  // client could fill the table for all others.
  static bool IsInstalled(const std::string& name) {
    if (name == "UTC") return true;
    if (absl::StrContains(name, "//") || absl::StrContains(name, "posix/posix")) return false;
    const char* const chosen = std::getenv("TZDIR");
    const std::filesystem::path directory =
        chosen != nullptr && *chosen != '\0' ? chosen : "/usr/share/zoneinfo";
    std::error_code error;
    return std::filesystem::is_regular_file(directory / name, error);
  }

  const absl::TimeZone local_ = absl::LocalTimeZone();
  Mutex mutex_;
  std::map<std::string, std::optional<absl::TimeZone>> zones_ ABSL_GUARDED_BY(mutex_);
};

// The end is the first key that does not begin with the start.
bool IsPrefixRange(const coprocessor::KeyRange& range) {
  std::string next = range.start();
  for (auto byte = next.rbegin(); byte != next.rend(); ++byte) {
    *byte = static_cast<char>(*byte + 1);
    if (*byte != 0) return next == range.end();
  }
  return false;
}

// Otherwise a key would not tell the client where a page has ended.
bool Ascend(const std::vector<KeyRange>& ranges) {
  return std::ranges::adjacent_find(ranges, [](const KeyRange& a, const KeyRange& b) {
           return a.end.empty() || b.start < a.end;
         }) == ranges.end();
}

// Counts what the plan takes when it is parsed among the requests in flight, until it is destroyed.
class PlanReservation {
 public:
  // Null: the plan is small, or the store counts nothing.
  static absl::StatusOr<std::unique_ptr<PlanReservation>> Make(const coprocessor::Request& request,
                                                               rpc::InFlight* in_flight) {
    const google::protobuf::Descriptor* const type = Plan::MessageOf(request.tp());
    if (in_flight == nullptr || type == nullptr) return nullptr;
    ASSIGN_OR_RETURN(const size_t bytes,
                     rpc::ParsingCost(request.data(), *type, in_flight->max_parsing_bytes()));
    return bytes == 0 ? nullptr : std::make_unique<PlanReservation>(in_flight, bytes);
  }

  PlanReservation(rpc::InFlight* in_flight, size_t bytes) : in_flight_(in_flight), bytes_(bytes) {
    in_flight_->Grow(0, bytes_);
  }
  ~PlanReservation() { in_flight_->Leave(0, bytes_); }
  PlanReservation(const PlanReservation&) = delete;
  PlanReservation& operator=(const PlanReservation&) = delete;

 private:
  rpc::InFlight* const in_flight_;
  const size_t bytes_;
};

}  // namespace

struct CoprocessorApi::Shared {
  Shared(const KvDependencies& dependencies, const KvLimits& limits, metrics::Registry& metrics)
      : store(dependencies),
        scans{store.codec, store.thread_cpu, limits.max_scan_bytes},
        rows(metrics.AddCounter("flotilla_store_coprocessor_rows_total",
                                "Rows and index entries read for TiDB")) {}

  const KvDependencies store;
  const ScanSetting scans;
  metrics::Counter& rows;
  Zones zones;
  std::atomic<uint64_t> requests{0};
};

class CoprocessorApi::Job final : public MeteredScan {
 public:
  struct Call {
    const coprocessor::Request* request;
    coprocessor::Response* response;
    env::Instant came;
  };

  static absl::StatusOr<std::unique_ptr<RangeJob>> Open(Shared& shared, const Call& call,
                                                        const TxnRead& read,
                                                        RegionSnapshot& snapshot);

  Job(Shared& shared, const Call& call, const std::vector<KeyRange>& ranges,
      RegionSnapshot& snapshot, std::unique_ptr<Plan> plan)
      : MeteredScan(snapshot, shared.scans, ranges),
        shared_(shared),
        call_(call),
        plan_(std::move(plan)),
        reading_(plan_->reading()),
        source_(&snapshot, ranges, PointsOf(ranges), Rules(),
                // Statistics and checksums read everything once.
                {reading_.reverse, request().tp() == tidb::PlanRequest::kSelect,
                 reading_.expected_rows}),
        begun_(shared.store.clock->Now()) {}

  uint64_t held_bytes() const override { return plan_->held_bytes(); }

 private:
  const coprocessor::Request& request() const { return *call_.request; }
  txn::ReadRules Rules() const {
    txn::ReadRules rules =
        txn::RulesOf(request().context(), request().start_ts(), reading_.key_only);
    rules.need_commit_ts = reading_.needs_commit_ts;
    return rules;
  }
  std::vector<const std::string*> PointsOf(const std::vector<KeyRange>& ranges) const;
  absl::Status AddRows(engine::Budget& budget) override;
  Extent extent() const override {
    return {rows_, bytes_, std::min(first_key_, last_key_), std::max(first_key_, last_key_)};
  }
  absl::Status OnBlocked(const txn::Row& row);
  absl::Status Finish(Plan::Need need);

  Shared& shared_;
  const Call call_;
  const std::unique_ptr<Plan> plan_;
  const Plan::Reading reading_;
  RowSource source_;
  const env::Instant begun_;
  // It has been read, and the plan has not got it yet.
  const txn::Row* unadded_ = nullptr;
  uint64_t rows_ = 0;
  uint64_t bytes_ = 0;
  std::string first_key_;
  std::string last_key_;
};

absl::StatusOr<std::unique_ptr<RangeJob>> CoprocessorApi::Job::Open(Shared& shared,
                                                                    const Call& call,
                                                                    const TxnRead& read,
                                                                    RegionSnapshot& snapshot) {
  const coprocessor::Request& request = *call.request;
  const env::Clock* const clock = shared.store.clock;
  const int64_t now_ms = clock->WallMillis();
  const std::string unique = absl::StrCat(shared.store.store_id.value(), " ", now_ms, " ",
                                          shared.requests.fetch_add(1, std::memory_order_relaxed));
  ASSIGN_OR_RETURN(
      std::unique_ptr<Plan> plan,
      Plan::Make(
          {.type = request.tp(),
           .data = request.data(),
           .page_rows = Ascend(read.ranges) ? request.paging_size() : 0,
           .max_bytes = shared.scans.max_bytes,
           .now = absl::FromUnixMillis(now_ms),
           .seed = Xxh3(unique, request.start_ts()),
           .find_zone = [&shared](const std::string& name) { return shared.zones.Find(name); },
           .nanoseconds = [clock] { return clock->Now().time_since_epoch().count(); }}));
  return std::make_unique<Job>(shared, call, read.ranges, snapshot, std::move(plan));
}

std::vector<const std::string*> CoprocessorApi::Job::PointsOf(
    const std::vector<KeyRange>& ranges) const {
  std::vector<const std::string*> points(ranges.size());
  if (!reading_.point_bytes.has_value()) return points;
  // Both lists ascend. A range that the region has cut at its start is no point any more.
  size_t i = 0;
  for (const coprocessor::KeyRange& range : request().ranges()) {
    const bool has_size =
        *reading_.point_bytes == 0 || *reading_.point_bytes == range.start().size();
    if (!has_size || !IsPrefixRange(range)) continue;
    const std::string engine_key = shared_.store.codec->Encode(range.start());
    while (i < ranges.size() && ranges[i].start < engine_key) ++i;
    if (i < ranges.size() && ranges[i].start == engine_key) points[i] = &range.start();
  }
  return points;
}

absl::Status CoprocessorApi::Job::AddRows(engine::Budget& budget) {
  while (true) {
    if (const txn::Row* const row = std::exchange(unadded_, nullptr); row != nullptr) {
      if (reading_.needs_commit_ts) plan_->SetCommitTs(row->commit_ts);
      const Plan::Need need = plan_->Add(row->key, row->value);
      if (need != Plan::Need::kMore) return Finish(need);
    }
    ASSIGN_OR_RETURN(const txn::Row* const row, source_.Next(budget));
    if (row == nullptr) return Finish(Plan::Need::kNothing);
    if (row->IsBlocked()) [[unlikely]]
      return OnBlocked(*row);
    if (rows_++ == 0) first_key_ = row->key;
    last_key_ = row->key;
    const size_t bytes = row->key.size() + row->value.size();
    bytes_ += bytes;
    // Each KiB that was read or computed counts as another record.
    budget.Spend(reading_.weight * (1 + bytes / 1024) - 1 + plan_->TakeComputedBytes() / 1024, 0);
    unadded_ = row;
    // The first step may run on the thread of all calls, where a large row must not be evaluated.
    RETURN_IF_ERROR(budget.Check());
  }
}

absl::Status CoprocessorApi::Job::OnBlocked(const txn::Row& row) {
  // A lock behind the rows that fill a LIMIT or the page is no reason to wait.
  if (const Plan::Need need = plan_->Drain(); need != Plan::Need::kMore && rows_ != 0) {
    return Finish(need);
  }
  kvrpcpb::KeyError error;
  txn::DescribeBlock(source_.rules(), row, &error);
  if (error.has_locked()) {
    call_.response->mutable_locked()->Swap(error.mutable_locked());
  } else {
    // TiDB looks for the first two words, and repeats the statement at a new timestamp.
    call_.response->set_other_error(
        absl::StrCat("write conflict: a key has changed since timestamp ", request().start_ts()));
  }
  return absl::OkStatus();
}

absl::Status CoprocessorApi::Job::Finish(Plan::Need need) {
  coprocessor::Response& response = *call_.response;
  ASSIGN_OR_RETURN(*response.mutable_data(), plan_->Finish());
  if (need == Plan::Need::kNextPage) {
    const auto& ranges = request().ranges();
    coprocessor::KeyRange& consumed = *response.mutable_range();
    consumed.set_start(reading_.reverse ? last_key_ : ranges.begin()->start());
    consumed.set_end(reading_.reverse ? ranges.rbegin()->end() : last_key_ + '\0');
  }
  shared_.rows.Increment(static_cast<double>(rows_));
  kvrpcpb::ExecDetailsV2& details = *response.mutable_exec_details_v2();
  details.mutable_scan_detail_v2()->set_processed_versions(rows_);
  details.mutable_scan_detail_v2()->set_total_versions(rows_);
  details.mutable_scan_detail_v2()->set_processed_versions_size(bytes_);
  kvrpcpb::TimeDetailV2& times = *details.mutable_time_detail_v2();
  times.set_wait_wall_time_ns((begun_ - call_.came).count());
  times.set_process_wall_time_ns((shared_.store.clock->Now() - begun_).count());
  return absl::OkStatus();
}

CoprocessorApi::CoprocessorApi(const KvDependencies& store, const KvLimits& limits, TxnApi* txn,
                               metrics::Registry* metrics, ReadExecutor* executor)
    : txn_(txn), executor_(executor), shared_(std::make_unique<Shared>(store, limits, *metrics)) {}

CoprocessorApi::~CoprocessorApi() = default;

void CoprocessorApi::AddMethods(Methods& methods) {
  methods.Add(&CoprocessorApi::Coprocessor, this,
              {"tikvpb.Tikv/Coprocessor", kApplications, WorkClass::kScan, ItsRange<auth::kRead>});
}

void CoprocessorApi::Coprocessor(const coprocessor::Request& request,
                                 coprocessor::Response* response, Responder done) {
  auto reservation = PlanReservation::Make(request, shared_->store.in_flight);
  if (!reservation.ok()) return Reply(reservation.status(), response, std::move(done));
  const auto prepare = [&](TxnRead& read) -> absl::Status {
    read.version = request.start_ts();
    read.executor = executor_;
    read.is_heavy = request.tp() != tidb::PlanRequest::kSelect ||
                    request.data().size() > kBriefPlanBytes ||
                    request.ranges_size() > kBriefRanges || request.paging_size() > kBriefPageRows;
    if (request.context().api_version() == kvrpcpb::V2) {
      return errors::kUnsupported.Status(
          "TiDB in a keyspace is not supported; unset keyspace-name");
    }
    if (request.ranges_size() > TxnApi::kMaxKeys) {
      return errors::kTooManyKeys.Status("a request has at most ", TxnApi::kMaxKeys,
                                         " ranges; send it in parts");
    }
    std::vector<KeyRange> all;
    for (const coprocessor::KeyRange& range : request.ranges()) {
      read.ranges.clear();
      RETURN_IF_ERROR(txn_->SetScanRanges(request.context(), range.start(), range.end(), read));
      std::ranges::move(read.ranges, std::back_inserter(all));
    }
    read.ranges = std::move(all);
    // This is a part of a long scan, so a brief try would only be repeated.
    read.is_heavy |= read.ranges.size() == 1 && read.ranges[0] == read.view->region.range();
    return absl::OkStatus();
  };
  const Job::Call call{&request, response, shared_->store.clock->Now()};
  const auto open = [this, call, held = std::shared_ptr(*std::move(reservation))](
                        const TxnRead& read, RegionSnapshot& snapshot) {
    return Job::Open(*shared_, call, read, snapshot);
  };
  txn_->Read(request, response, std::move(done), prepare, open);
}

}  // namespace flotilla::store
