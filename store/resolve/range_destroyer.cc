#include "store/resolve/range_destroyer.h"

#include <algorithm>
#include <utility>

#include "common/errors/errors.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::store {
namespace {

constexpr int kRegionsDestroyedAtOnce = 32;
constexpr env::Duration kDestroyPause = std::chrono::milliseconds(50);

}  // namespace

struct RangeDestroyer::Job {
  kvrpcpb::Context context;
  env::Instant deadline;
  rpc::Done done;
  // The last one is being deleted. `rest` is what remains of it if the present requests succeed.
  std::vector<KeyRange> ranges;
  std::optional<KeyRange> rest;
  std::atomic<int> unanswered = 0;
  Mutex mutex;
  absl::Status status ABSL_GUARDED_BY(mutex);
};

void RangeDestroyer::Destroy(const kvrpcpb::Context& context, std::vector<KeyRange> ranges,
                             rpc::Done done) {
  if (++calls_ > kMaxCalls) {
    --calls_;
    return std::move(done)(absl::UnavailableError(
        absl::StrCat(kMaxCalls, " ranges are being destroyed here, which is the limit")));
  }
  const auto job = std::make_shared<Job>();
  job->context = context;
  job->context.set_request_source(kDestroySource);
  // The client should still get the reason of a failure.
  job->deadline = loop_->clock().Now() + LocalReader::TimeOf(context) * 9 / 10;
  job->done = [this, done = std::move(done)](absl::Status status) mutable {
    --calls_;
    std::move(done)(std::move(status));
  };
  job->ranges = std::move(ranges);
  std::ranges::reverse(job->ranges);
  Locate(job);
}

void RangeDestroyer::Locate(const JobPtr& job) {
  job->unanswered = 1;
  if (loop_->stopping()) return OnResponse(job, absl::UnavailableError("the store is stopping"));
  pd_->ScanRegions(job->ranges.back(), kRegionsDestroyedAtOnce, [this, job](const auto& regions) {
    if (!regions.ok()) return OnResponse(job, absl::UnavailableError(regions.status().message()));
    DeleteIn(job, *regions);
  });
}

void RangeDestroyer::DeleteIn(const JobPtr& job, const std::vector<pdpb::Region>& regions) {
  // Its client has given up, and may have written to the range again.
  if (loop_->clock().Now() >= job->deadline) {
    return OnResponse(job, absl::UnavailableError("the time of the call is over; repeat it"));
  }
  std::optional<KeyRange>& rest = job->rest = job->ranges.back();
  const bool is_transactional = codec_->MayHoldTxnKeys(*rest);
  absl::Status status = absl::UnavailableError("PD knows no leader for a part of the range");
  for (const pdpb::Region& region : regions) {
    const KeyRange own{region.region().start_key(), region.region().end_key()};
    if (!rest.has_value() || !own.Contains(rest->start) || region.leader().id() == 0) break;
    status = absl::OkStatus();
    const KeyRange part = Intersection(own, *rest);
    ++job->unanswered;
    if (is_transactional) {
      Send<kvrpcpb::DeleteRangeRequest, kvrpcpb::DeleteRangeResponse>(
          job, "tikvpb.Tikv/KvDeleteRange", region, part);
    } else {
      Send<kvrpcpb::RawDeleteRangeRequest, kvrpcpb::RawDeleteRangeResponse>(
          job, "tikvpb.Tikv/RawDeleteRange", region, part);
    }
    rest->start = part.end;
    if (part.end == rest->end) rest.reset();
  }
  OnResponse(job, status);
}

template <typename Request, typename Response>
void RangeDestroyer::Send(const JobPtr& job, std::string_view method, const pdpb::Region& region,
                          const KeyRange& range) {
  Request request;
  *request.mutable_context() = job->context;
  absl::Status status = codec_->Decode(range.start, *request.mutable_start_key());
  status.Update(codec_->Decode(range.end, *request.mutable_end_key()));
  if (!status.ok()) return OnResponse(job, WithoutDataLoss(status));
  caller_->CallLeader<Response>(
      {region.region(), region.leader()}, method, std::move(request),
      job->deadline - loop_->clock().Now(), [this, job](const absl::StatusOr<Response>& response) {
        absl::Status outcome = response.status();
        errorpb::Error error;
        if (response.ok() && !response->error().empty()) {
          outcome = absl::InvalidArgumentError(response->error());
        } else if (errors::ToRegionError(outcome, &error) && error.has_flashbackinprogress()) {
          outcome = absl::InvalidArgumentError(error.message());
        }
        OnResponse(job, outcome);
      });
}

void RangeDestroyer::OnResponse(const JobPtr& job, const absl::Status& status) {
  absl::Status outcome;
  {
    MutexLock lock(job->mutex);
    job->status.Update(status);
    if (--job->unanswered > 0) return;
    outcome = std::exchange(job->status, absl::OkStatus());
  }
  if (outcome.ok()) {
    job->ranges.pop_back();
    if (job->rest.has_value()) job->ranges.push_back(*job->rest);
    return job->ranges.empty() ? std::move(job->done)(outcome) : Locate(job);
  }
  if (absl::IsInvalidArgument(outcome)) return std::move(job->done)(outcome);
  if (loop_->stopping() || loop_->clock().Now() + kDestroyPause >= job->deadline) {
    // The region errors are about other stores than the client has asked.
    return std::move(job->done)(absl::UnavailableError(outcome.message()));
  }
  loop_->RunAfter(kDestroyPause, [this, job] { Locate(job); });
}

}  // namespace flotilla::store
