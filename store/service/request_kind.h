// What each type of request asks of its keyspace (store/tenant), and what the audit log says of it.
// The fields of a request decide, so a new type needs a line here only if it is an exception.
#ifndef FLOTILLA_STORE_SERVICE_REQUEST_KIND_H_
#define FLOTILLA_STORE_SERVICE_REQUEST_KIND_H_

#include <algorithm>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "common/backup/fence.h"
#include "store/request/api_reply.h"
#include "store/request/growth.h"
#include "store/request/local_reader.h"
#include "store/service/audited_request.h"
#include "store/service/user_keys.h"
#include "store/tenant/ticket.h"

namespace flotilla::store {

template <typename Type, typename... Types>
inline constexpr bool kIsOneOf = (std::is_same_v<Type, Types> || ...);

template <typename Response>
bool HasKeyError(const Response& response) {
  if constexpr (requires { response.errors_size(); }) {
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

// For a refusal by grants or by a quota. Clients take the status of an RPC for an outage, so it
// goes into the response.
template <typename Response>
void RefuseRequest(const absl::Status& refusal, Response* response, rpc::Done done) {
  if constexpr (kIsOneOf<Response, kvrpcpb::CommitResponse, kvrpcpb::PrewriteResponse>) {
    // An earlier attempt may have committed. After a key error clients would report a failure, but
    // after a region error they still know that the outcome is undetermined.
    if (!ToReplyError(refusal, response->mutable_region_error())) {
      *response->mutable_region_error() = errors::RequestFault(std::string(refusal.message()));
    }
    std::move(done)(absl::OkStatus());
  } else if constexpr (requires { response->mutable_region_error(); }) {
    Reply(refusal, response, std::move(done));
  } else {
    std::move(done)(refusal);
  }
}

// One of its keys, or its lower bound. A request stays within a region, and so within a keyspace.
template <typename Request>
std::string_view FirstKeyOf(const Request& request) {
  if constexpr (requires { request.key(); }) {
    return request.key();
  } else if constexpr (requires { request.mutations(); }) {
    return request.mutations().empty() ? "" : FirstKeyOf(request.mutations(0));
  } else if constexpr (requires { request.keys(); }) {
    return request.keys().empty() ? "" : std::string_view(request.keys(0));
  } else if constexpr (requires { request.pairs(); }) {
    return request.pairs().empty() ? "" : FirstKeyOf(request.pairs(0));
  } else if constexpr (requires { request.primary_key(); }) {
    return request.primary_key();
  } else if constexpr (requires { request.primary_lock(); }) {
    return request.primary_lock();
  } else if constexpr (requires { request.range(); }) {
    return FirstKeyOf(request.range());
  } else if constexpr (requires { request.ranges(); }) {
    return request.ranges().empty() ? "" : FirstKeyOf(request.ranges(0));
  } else if constexpr (requires { request.start_key(); }) {
    // In reverse the start is the upper bound, which may be the prefix of the next keyspace.
    const bool is_reversed = !request.end_key().empty() && request.end_key() < request.start_key();
    return is_reversed ? request.end_key() : request.start_key();
  } else if constexpr (requires { request.start(); }) {
    return request.start();
  } else {
    return "";
  }
}

template <typename Request>
Demand DemandOf(const Request& request, const KeyCodec& codec) {
  namespace kv = kvrpcpb;
  const std::string_view key = FirstKeyOf(request);
  Demand demand{.keyspace = codec.KeyspaceOfKey(key).value_or(kPlainKeys)};
  if constexpr (kIsOneOf<Request, kv::GetHealthFeedbackRequest, kv::StoreSafeTSRequest,
                         kv::SplitRegionRequest, dataset::v1::GetLimitsRequest,
                         feed::v1::WaitRequest>) {
    demand.is_counted = false;
  } else if constexpr (kIsOneOf<Request, kv::CommitRequest, kv::BatchRollbackRequest,
                                kv::CleanupRequest, kv::ResolveLockRequest,
                                kv::PessimisticRollbackRequest, kv::CheckTxnStatusRequest,
                                kv::TxnHeartBeatRequest, kv::CheckSecondaryLocksRequest>) {
    demand.is_counted = !key.empty();
    demand.writes = demand.ends_transaction = true;
  } else if constexpr (std::is_same_v<Request, backup::v1::FenceRequest>) {
    demand.is_counted = demand.writes = demand.destroys = !key.empty() && request.has_wanted();
  } else if constexpr (kIsOneOf<Request, kv::RawDeleteRangeRequest, kv::DeleteRangeRequest,
                                kv::UnsafeDestroyRangeRequest>) {
    demand.writes = demand.destroys = true;
  } else if constexpr (kIsOneOf<Request, kv::RawDeleteRequest, kv::RawBatchDeleteRequest>) {
    demand.writes = demand.needs_share = true;
  } else if constexpr (std::is_same_v<Request, kv::RawCASRequest>) {
    demand.writes = demand.needs_share = true;
    demand.needs_rate = demand.adds_data = AddsData(request);
  } else if constexpr (kIsOneOf<Request, kv::RawPutRequest, kv::RawBatchPutRequest>) {
    demand.writes = demand.needs_share = demand.needs_rate = demand.adds_data = AddsData(request);
  } else if constexpr (kIsOneOf<Request, kv::PrewriteRequest, group::v1::WriteRequest>) {
    demand.writes = demand.needs_share = true;
    for (const auto& mutation : request.mutations()) {
      demand.destroys |= !DatabaseDroppedBy(mutation, codec).empty();
    }
    demand.needs_rate = demand.adds_data = AddsData(request);
    if constexpr (std::is_same_v<Request, kv::PrewriteRequest>)
      demand.needs_rate = PutsValues(request);
  } else if constexpr (std::is_same_v<Request, kv::PessimisticLockRequest>) {
    // In a window, those that wait for a lock would keep its holder out.
    demand.writes = demand.needs_rate = true;
  } else if constexpr (kIsOneOf<Request, query::v1::MapRequest, backup::v1::ExportRequest,
                                feed::v1::ReadRequest>) {
    // They yield to other requests anyway.
    demand.needs_rate = demand.reads_range = true;
  } else {
    demand.needs_rate = demand.needs_share = true;
    const bool has_key = requires { request.key(); };
    const bool has_keys = requires { request.keys(); };
    demand.reads_range = !has_key && !has_keys;
  }
  if constexpr (kIsOneOf<Request, kv::PrewriteRequest, kv::RawBatchPutRequest>) {
    // The source has admitted these writes under the same quota. A region refuses them unless it is
    // that mirror's standby.
    if (request.context().request_source().starts_with(backup::kMirrorSource))
      demand.needs_rate = demand.adds_data = false;
  }
  return demand;
}

// The same with the types erased.
struct RequestKind {
  using Message = google::protobuf::Message;

  Demand (*demand)(const Message& request, const KeyCodec& codec);
  // How long its client waits.
  env::Duration (*allowed)(const Message& request);
  bool (*has_failed)(const Message& response);
  void (*refuse)(const absl::Status& refusal, Message* response, rpc::Done done);
  void (*audit)(const Message& request, const Message& response, AuditedRequest& entries);
};

template <typename Request, typename Response>
struct KindOf {
  using Message = google::protobuf::Message;

  static env::Duration Allowed(const Message& message) {
    if constexpr (requires(const Request& request) { request.context(); }) {
      return LocalReader::TimeOf(static_cast<const Request&>(message).context());
    }
    return env::Duration::max();
  }
  static bool HasFailed(const Message& message) {
    const auto& response = static_cast<const Response&>(message);
    if constexpr (requires { response.has_region_error(); }) {
      if (response.has_region_error()) return true;
    }
    return HasKeyError(response);
  }
  static void Audit(const Message& request, const Message& message, AuditedRequest& entries) {
    if constexpr (requires(const Request& typed) { entries.Add(typed); }) {
      const auto& response = static_cast<const Response&>(message);
      // This one may have failed halfway.
      const bool is_in_parts = std::is_same_v<Request, kvrpcpb::UnsafeDestroyRangeRequest>;
      if (!HasFailed(response) || is_in_parts || MayHaveApplied(response.region_error())) {
        entries.Add(static_cast<const Request&>(request));
      }
    }
  }

  static constexpr RequestKind kValue{
      [](const Message& request, const KeyCodec& codec) {
        return DemandOf(static_cast<const Request&>(request), codec);
      },
      Allowed, HasFailed,
      [](const absl::Status& refusal, Message* response, rpc::Done done) {
        RefuseRequest(refusal, static_cast<Response*>(response), std::move(done));
      },
      Audit};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_REQUEST_KIND_H_
