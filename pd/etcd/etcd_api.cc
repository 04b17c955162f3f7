#include "pd/etcd/etcd_api.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/auth/caller.h"
#include "common/rpc/caller_check.h"
#include "pd/meta/etcd_txn.h"

namespace flotilla::pd {
namespace {

using etcdserverpb::RequestOp;
using etcdserverpb::ResponseOp;

// The release of etcd whose API this is. Clients compare it to decide which features they use.
constexpr char kEtcdApiVersion[] = "3.5.0";

// The caller's note is an unknown field of the request, and must not reach the log.
template <typename Request>
Request WithoutNote(Request request) {
  request.DiscardUnknownFields();
  return request;
}

}  // namespace

void EtcdApi::FillHeader(int64_t revision, etcdserverpb::ResponseHeader* header) const {
  header->set_cluster_id(keys_->ClusterId());
  header->set_member_id(members_->self().id.value());
  header->set_revision(revision);
  const auto applied = MustRead(keys_->reader().Applied());
  if (applied.has_value()) header->set_raft_term(applied->term());
}

void EtcdApi::SyncAndRead(const google::protobuf::Message& origin, rpc::Done read) {
  router_.Sync(rpc::CallerNoteOf(origin),
               [this, &origin, read = std::move(read)](absl::Status synced) mutable {
                 if (!synced.ok()) return std::move(read)(std::move(synced));
                 keys_->reads().Run(origin, std::move(read));
               });
}

void EtcdApi::AskLeader(const google::protobuf::Message& origin, meta::v1::EtcdCall call,
                        etcdserverpb::ResponseHeader* header, rpc::Done done, OnAnswer fill) {
  auto on_answer = [this, header, done = std::move(done),
                    fill = std::move(fill)](absl::StatusOr<meta::v1::EtcdAnswer> answer) mutable {
    if (answer.ok() && header != nullptr) FillHeader(answer->revision(), header);
    if (answer.ok() && fill != nullptr) std::move(fill)(*answer);
    std::move(done)(answer.status());
  };
  *call.mutable_caller() = rpc::CallerNoteOf(origin);
  router_.Call(std::move(call), rpc::TimeNoteOf(origin), std::move(on_answer));
}

void EtcdApi::Transact(const google::protobuf::Message& origin, etcdserverpb::TxnRequest txn,
                       rpc::Done done, OnTxn fill) {
  if (absl::Status status = CheckEtcdTxn(txn); !status.ok()) {
    return std::move(done)(std::move(status));
  }
  bool writes = false;
  bool is_serializable = !txn.success().empty() || !txn.failure().empty();
  VisitEtcdOperations(txn, [&](const RequestOp& operation) {
    writes = writes || operation.has_request_put() || operation.has_request_delete_range();
    is_serializable = is_serializable && operation.request_range().serializable();
  });
  if (writes) {
    meta::v1::EtcdCall call;
    *call.mutable_command()->mutable_txn() = WithoutNote(std::move(txn));
    return AskLeader(origin, std::move(call), nullptr, std::move(done),
                     [fill = std::move(fill)](meta::v1::EtcdAnswer& answer) mutable {
                       std::move(fill)(*answer.mutable_txn());
                     });
  }
  auto read = [this, txn = std::move(txn), done = std::move(done),
               fill = std::move(fill)](absl::Status synced) mutable {
    if (!synced.ok()) return std::move(done)(std::move(synced));
    meta::v1::EtcdEvents none;
    // One view, so that the revision in the header is exactly that of the data.
    auto response = RunEtcdTxn(keys_->reader().Frozen(), txn, none);
    if (response.ok()) std::move(fill)(*response);
    std::move(done)(response.status());
  };
  if (is_serializable) return keys_->reads().Run(origin, std::move(read));
  SyncAndRead(origin, std::move(read));
}

template <typename Response>
void EtcdApi::TransactOne(const google::protobuf::Message& origin, RequestOp operation,
                          Response* (ResponseOp::*take)(), Response* response, rpc::Done done) {
  etcdserverpb::TxnRequest txn;
  txn.add_success()->Swap(&operation);
  Transact(origin, std::move(txn), std::move(done),
           [this, take, response](etcdserverpb::TxnResponse& whole) {
             *response = std::move(*(whole.mutable_responses(0)->*take)());
             FillHeader(whole.header().revision(), response->mutable_header());
           });
}

void EtcdApi::Range(const etcdserverpb::RangeRequest& request,
                    etcdserverpb::RangeResponse* response, rpc::Admitted call) {
  // The clients of a keyspace put a prefix before that key.
  const bool reads_safe_point = request.key().ends_with(kEtcdSafePointKey) &&
                                request.range_end().empty() && request.revision() == 0;
  if (call.caller != nullptr && call.caller->rights.has_value() &&
      call.caller->role == auth::Role::kNone && !reads_safe_point) {
    absl::Status status = call.caller->Refuse("may read no etcd key but the GC safe point");
    if (!status.ok()) return std::move(call.done)(std::move(status));
  }
  RequestOp operation;
  *operation.mutable_request_range() = request;
  TransactOne(request, std::move(operation), &ResponseOp::mutable_response_range, response,
              std::move(call.done));
}

void EtcdApi::Put(const etcdserverpb::PutRequest& request, etcdserverpb::PutResponse* response,
                  rpc::Done done) {
  RequestOp operation;
  *operation.mutable_request_put() = request;
  TransactOne(request, std::move(operation), &ResponseOp::mutable_response_put, response,
              std::move(done));
}

void EtcdApi::DeleteRange(const etcdserverpb::DeleteRangeRequest& request,
                          etcdserverpb::DeleteRangeResponse* response, rpc::Done done) {
  RequestOp operation;
  *operation.mutable_request_delete_range() = request;
  TransactOne(request, std::move(operation), &ResponseOp::mutable_response_delete_range, response,
              std::move(done));
}

void EtcdApi::Txn(const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse* response,
                  rpc::Done done) {
  Transact(request, request, std::move(done), [this, response](etcdserverpb::TxnResponse& whole) {
    *response = std::move(whole);
    FillHeader(response->header().revision(), response->mutable_header());
  });
}

void EtcdApi::Compact(const etcdserverpb::CompactionRequest& request,
                      etcdserverpb::CompactionResponse* response, rpc::Done done) {
  meta::v1::EtcdCall call;
  call.mutable_command()->set_compact(request.revision());
  AskLeader(request, std::move(call), response->mutable_header(), std::move(done));
}

void EtcdApi::LeaseGrant(const etcdserverpb::LeaseGrantRequest& request,
                         etcdserverpb::LeaseGrantResponse* response, rpc::Done done) {
  meta::v1::EtcdCall call;
  *call.mutable_command()->mutable_grant() = WithoutNote(request);
  AskLeader(request, std::move(call), response->mutable_header(), std::move(done),
            [response](meta::v1::EtcdAnswer& answer) {
              response->set_id(answer.lease().id());
              response->set_ttl(answer.lease().ttl_seconds());
            });
}

void EtcdApi::LeaseRevoke(const etcdserverpb::LeaseRevokeRequest& request,
                          etcdserverpb::LeaseRevokeResponse* response, rpc::Done done) {
  meta::v1::EtcdCall call;
  call.mutable_command()->set_revoke(request.id());
  AskLeader(request, std::move(call), response->mutable_header(), std::move(done));
}

void EtcdApi::LeaseKeepAlive(const etcdserverpb::LeaseKeepAliveRequest& request,
                             etcdserverpb::LeaseKeepAliveResponse* response, rpc::Done done) {
  meta::v1::EtcdCall call;
  call.set_keep_alive(request.id());
  response->set_id(request.id());
  AskLeader(request, std::move(call), response->mutable_header(), std::move(done),
            [response](meta::v1::EtcdAnswer& answer) {
              response->set_ttl(answer.lease().ttl_seconds());
            });
}

void EtcdApi::LeaseTimeToLive(const etcdserverpb::LeaseTimeToLiveRequest& request,
                              etcdserverpb::LeaseTimeToLiveResponse* response, rpc::Done done) {
  // The keys come from this member's state.
  SyncAndRead(request, [this, &request, response,
                        done = std::move(done)](absl::Status synced) mutable {
    if (!synced.ok()) return std::move(done)(std::move(synced));
    meta::v1::EtcdCall call;
    call.set_time_to_live(request.id());
    AskLeader(request, std::move(call), response->mutable_header(), std::move(done),
              [this, &request, response](meta::v1::EtcdAnswer& answer) {
                response->set_id(request.id());
                response->set_ttl(answer.has_lease() ? answer.remaining_seconds() : -1);
                response->set_grantedttl(answer.lease().ttl_seconds());
                if (!request.keys() || !answer.has_lease()) return;
                for (std::string& key : MustRead(keys_->reader().EtcdKeysOfLease(request.id()))) {
                  response->add_keys(std::move(key));
                }
              });
  });
}

void EtcdApi::LeaseLeases(const etcdserverpb::LeaseLeasesRequest& request,
                          etcdserverpb::LeaseLeasesResponse* response, rpc::Done done) {
  SyncAndRead(request, [this, response, done = std::move(done)](absl::Status synced) mutable {
    if (!synced.ok()) return std::move(done)(std::move(synced));
    FillHeader(keys_->Revision(), response->mutable_header());
    for (const meta::v1::EtcdLease& lease : MustRead(keys_->reader().EtcdLeases())) {
      response->add_leases()->set_id(lease.id());
    }
    std::move(done)(absl::OkStatus());
  });
}

void EtcdApi::Status(const etcdserverpb::StatusRequest&, etcdserverpb::StatusResponse* response,
                     rpc::Done done) {
  FillHeader(keys_->Revision(), response->mutable_header());
  response->set_version(kEtcdApiVersion);
  const MetaReader reader = keys_->reader();
  const meta::v1::EtcdTotals totals = EtcdTotalsOf(reader);
  int64_t bytes = totals.history().bytes();
  for (const meta::v1::EtcdTotals::Use& group : totals.groups()) bytes += group.bytes();
  response->set_dbsize(bytes);
  response->set_dbsizeinuse(bytes);
  response->set_leader(keys_->leadership().leader().value());
  if (response->leader() == 0) response->add_errors("etcdserver: no leader");
  const auto applied = MustRead(reader.Applied()).value_or(meta::v1::AppliedState());
  response->set_raftindex(applied.index());
  response->set_raftappliedindex(applied.index());
  response->set_raftterm(applied.term());
  response->set_islearner(std::find(applied.learners().begin(), applied.learners().end(),
                                    members_->self().id.value()) != applied.learners().end());
  std::move(done)(absl::OkStatus());
}

}  // namespace flotilla::pd
