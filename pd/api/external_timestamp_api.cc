#include "pd/api/external_timestamp_api.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "pd/api/propose.h"
#include "pd/meta/member.h"
#include "pd/meta/must_read.h"

namespace flotilla::pd {

void ExternalTimestampApi::SetExternalTimestamp(const pdextra::SetExternalTimestampRequest& request,
                                                pdextra::SetExternalTimestampResponse* response,
                                                rpc::Done done) {
  auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  const absl::Status status =
      CheckMayPropose(*store_, kExternalTimestampCommandLevel, "the external timestamp");
  if (!status.ok()) return FinishWithError(status, response->mutable_header(), std::move(done));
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
