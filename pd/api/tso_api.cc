#include "pd/api/tso_api.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "pd/api/audit.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {

TsoApi::TsoApi(const RequestGuard* guard, const env::Clock* clock, metrics::Registry* metrics)
    : guard_(guard),
      clock_(clock),
      timestamps_(metrics->AddCounter("flotilla_pd_timestamps_total", "Timestamps allocated")),
      seconds_(metrics->AddHistogram("flotilla_pd_timestamp_seconds",
                                     "Latency of timestamp requests", metrics::LatencyBounds())) {}

template <typename Response>
void TsoApi::Answer(const pdpb::RequestHeader& header, uint32_t count, Response* response,
                    rpc::Done done) {
  const std::shared_ptr<LeaderState> state =
      guard_->Enter(header, response->mutable_header(), done);
  if (state == nullptr) return;
  const env::Instant came = clock_->Now();
  state->tso->Allocate(count, [this, state, response, came, count, done = std::move(done)](
                                  absl::StatusOr<Timestamp> timestamp) mutable {
    if (!timestamp.ok()) return std::move(done)(timestamp.status());
    // The timestamp was taken while the lease held, or not: only now can it be known. If the lease
    // has run out meanwhile, another leader may have handed out later ones already.
    if (!guard_->StillLeads(*state)) return std::move(done)(NotLeaderStatus());
    timestamps_.Increment(count);
    seconds_.Observe(env::Seconds(clock_->Now() - came));
    response->mutable_timestamp()->set_physical(timestamp->physical_ms);
    response->mutable_timestamp()->set_logical(timestamp->logical);
    std::move(done)(absl::OkStatus());
  });
}

void TsoApi::Tso(const pdpb::TsoRequest& request, pdpb::TsoResponse* response, rpc::Done done) {
  response->set_count(request.count());
  Answer(request.header(), request.count(), response, std::move(done));
}

void TsoApi::GetMinTS(const pdpb::GetMinTSRequest& request, pdpb::GetMinTSResponse* response,
                      rpc::Done done) {
  Answer(request.header(), 1, response, std::move(done));
}

void ExternalTimestampApi::SetExternalTimestamp(const pdextra::SetExternalTimestampRequest& request,
                                                pdextra::SetExternalTimestampResponse* response,
                                                rpc::Done done) {
  auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  TsoOracle& tso = *state->tso;
  tso.Allocate(1, [this, state = std::move(state), asked = request.timestamp(), response,
                   done = std::move(done)](absl::StatusOr<Timestamp> now) mutable {
    if (!now.ok()) return std::move(done)(now.status());
    if (asked > now->Packed()) {
      return FinishWithError(absl::InvalidArgumentError(absl::StrCat(
                                 "the external timestamp should not be larger than global ts ",
                                 now->Packed(), ", but is ", asked)),
                             response->mutable_header(), std::move(done));
    }
    meta::v1::Command command;
    command.mutable_set_external_timestamp()->set_timestamp(asked);
    ProposeThen(store_, std::move(state), std::move(command), response->mutable_header(),
                std::move(done), [](const meta::v1::Result&) {});
  });
}

void ExternalTimestampApi::GetExternalTimestamp(const pdextra::GetExternalTimestampRequest& request,
                                                pdextra::GetExternalTimestampResponse* response,
                                                rpc::Done done) {
  if (guard_->Enter(request.header(), response->mutable_header(), done) == nullptr) return;
  response->set_timestamp(MustRead(store_->reader().ExternalTimestamp()));
  std::move(done)(absl::OkStatus());
}

}  // namespace flotilla::pd
