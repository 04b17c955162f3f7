// Ends a request: puts a status into the place that its response has for it.
#ifndef FLOTILLA_STORE_REQUEST_API_REPLY_H_
#define FLOTILLA_STORE_REQUEST_API_REPLY_H_

#include <string>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "common/base/check.h"
#include "common/errors/region_error.h"
#include "common/rpc/done.h"
#include "tikv/errorpb.pb.h"
#include "tikv/kvrpcpb.pb.h"

namespace kvrpcpb {
class CheckSecondaryLocksResponse;
class CommitResponse;
class PessimisticRollbackResponse;
class PrewriteResponse;
}  // namespace kvrpcpb

namespace flotilla::store {

// A transactional record that does not fit the others fails the request and not the store. Stored
// data may have such records where a range was destroyed on single stores, past the Raft log. The
// engine itself stops the store at a damaged file.
absl::Status WithoutDataLoss(const absl::Status& status);

// Fills `error` with what a client should do about `status`; false when the fault is the request's
// own, or nothing is wrong.
bool ToReplyError(const absl::Status& status, errorpb::Error* error);

// Puts a fault of the request itself into every place where some client looks for it. client-go
// reads no pair's error of a raw read, and not the error of the three responses named below.
// client-rust and client-java read only the pairs of a scan or a batch get.
template <typename Response>
void SetFault(const std::string& fault, Response* response) {
  constexpr bool kHasError = requires { response->set_error(std::string()); };
  constexpr bool kHasKeyError = requires { response->error().abort(); };
  constexpr bool kHasKeyErrors = requires { response->errors(0).abort(); };
  constexpr bool kHasOtherError = requires { response->set_other_error(std::string()); };
  if constexpr (!(kHasError || kHasKeyError || kHasKeyErrors || kHasOtherError) ||
                std::is_same_v<Response, kvrpcpb::RawChecksumResponse> ||
                std::is_same_v<Response, kvrpcpb::CheckSecondaryLocksResponse> ||
                std::is_same_v<Response, kvrpcpb::PessimisticRollbackResponse>) {
    *response->mutable_region_error() = errors::RequestFault(fault);
  }
  if constexpr (kHasError) {
    response->set_error(fault);
  } else if constexpr (kHasKeyError) {
    response->mutable_error()->set_abort(fault);
  } else if constexpr (kHasKeyErrors) {
    response->add_errors()->set_abort(fault);
  } else if constexpr (kHasOtherError) {
    response->set_other_error(fault);
  }
  // NOLINTNEXTLINE(bugprone-branch-clone): pairs and kvs are other messages.
  if constexpr (requires { response->add_pairs(); }) {
    response->add_pairs()->mutable_error()->set_abort(fault);
  } else if constexpr (requires { response->add_kvs(); }) {
    response->add_kvs()->mutable_error()->set_abort(fault);
  }
}

// Answers `done` with OK and `status` in the response.
template <typename Response>
void Reply(const absl::Status& status, Response* response, rpc::Done done) {
  if (status.ok()) [[likely]] {
    std::move(done)(absl::OkStatus());
    return;
  }
  // A store that cannot trust its disk must not answer.
  CHECK(!absl::IsDataLoss(status)) << status.ToString();
  errorpb::Error error;
  // Clear() would keep the memory of a partial answer in a response that is reused.
  *response = Response();
  if (ToReplyError(status, &error)) {
    // This call goes to a store and not to a region, so client-go reads only its `error`.
    if constexpr (std::is_same_v<Response, kvrpcpb::UnsafeDestroyRangeResponse>) {
      response->set_error(std::string(status.message()));
    }
    *response->mutable_region_error() = std::move(error);
  } else {
    SetFault(std::string(status.message()), response);
  }
  std::move(done)(absl::OkStatus());
}

template <typename Response>
concept HasRegionErrors = requires(Response response) {
  response.has_region_error();
};

template <typename Response>
bool HasKeyError(const Response& response) {
  if constexpr (requires { response.key_error(); }) {
    return response.has_key_error() || !response.error().empty();
  } else if constexpr (requires { response.errors_size(); }) {
    return response.errors_size() > 0;
  } else if constexpr (requires { response.has_error(); }) {
    return response.has_error();
  } else if constexpr (requires { response.error().empty(); }) {
    return !response.error().empty();
  } else if constexpr (requires { response.other_error(); }) {
    return response.has_locked() || !response.other_error().empty();
  } else {
    return false;
  }
}

// For a refusal at the entrance. Clients take the status of an RPC for an outage, so it
// goes into the response.
template <typename Response>
void RefuseRequest(const absl::Status& refusal, Response* response, rpc::Done done) {
  if constexpr (std::is_same_v<Response, kvrpcpb::CommitResponse> ||
                std::is_same_v<Response, kvrpcpb::PrewriteResponse>) {
    // An earlier attempt may have committed. After a key error clients would report a failure, but
    // after a region error they still know that the outcome is undetermined.
    if (!ToReplyError(refusal, response->mutable_region_error())) {
      *response->mutable_region_error() = errors::RequestFault(std::string(refusal.message()));
    }
    std::move(done)(absl::OkStatus());
  } else if constexpr (HasRegionErrors<Response>) {
    Reply(refusal, response, std::move(done));
  } else {
    std::move(done)(refusal);
  }
}

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_API_REPLY_H_
