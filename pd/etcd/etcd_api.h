// etcd's services KV, Lease and Maintenance over the shared keys. Every member answers all calls:
// it serves reads from its own state, and has the leader do the rest (etcd_router.h).
//
// Thread-safe.
#ifndef FLOTILLA_PD_ETCD_ETCD_API_H_
#define FLOTILLA_PD_ETCD_ETCD_API_H_

#include <cstdint>

#include "absl/functional/any_invocable.h"
#include "common/rpc/done.h"
#include "etcd/etcdserverpb.pb.h"
#include "pd/etcd/etcd_router.h"
#include "pd/etcd/shared_keys.h"
#include "pd/member/members.h"

namespace flotilla::pd {

class EtcdApi {
 public:
  // All must outlive the API.
  EtcdApi(const Members* members, SharedKeys* keys, MemberNetwork network = {})
      : members_(members), keys_(keys), router_(members, keys, network) {}

  // A user may read only the safe point, which client-go needs.
  void Range(const etcdserverpb::RangeRequest& request, etcdserverpb::RangeResponse* response,
             rpc::Admitted call);
  void Put(const etcdserverpb::PutRequest& request, etcdserverpb::PutResponse* response,
           rpc::Done done);
  void DeleteRange(const etcdserverpb::DeleteRangeRequest& request,
                   etcdserverpb::DeleteRangeResponse* response, rpc::Done done);
  void Txn(const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse* response,
           rpc::Done done);
  // Always physical: the changes are deleted when it answers.
  void Compact(const etcdserverpb::CompactionRequest& request,
               etcdserverpb::CompactionResponse* response, rpc::Done done);

  void LeaseGrant(const etcdserverpb::LeaseGrantRequest& request,
                  etcdserverpb::LeaseGrantResponse* response, rpc::Done done);
  void LeaseRevoke(const etcdserverpb::LeaseRevokeRequest& request,
                   etcdserverpb::LeaseRevokeResponse* response, rpc::Done done);
  // The TTL of an unknown lease is 0.
  void LeaseKeepAlive(const etcdserverpb::LeaseKeepAliveRequest& request,
                      etcdserverpb::LeaseKeepAliveResponse* response, rpc::Done done);
  // The TTL of an unknown lease is -1.
  void LeaseTimeToLive(const etcdserverpb::LeaseTimeToLiveRequest& request,
                       etcdserverpb::LeaseTimeToLiveResponse* response, rpc::Done done);
  void LeaseLeases(const etcdserverpb::LeaseLeasesRequest& request,
                   etcdserverpb::LeaseLeasesResponse* response, rpc::Done done);

  // Describes this member, also without a leader.
  void Status(const etcdserverpb::StatusRequest& request, etcdserverpb::StatusResponse* response,
              rpc::Done done);

  // `revision` is as clients see it.
  void FillHeader(int64_t revision, etcdserverpb::ResponseHeader* header) const;
  const SharedKeys& keys() const { return *keys_; }
  EtcdRouter& router() { return router_; }

 private:
  using OnTxn = absl::AnyInvocable<void(etcdserverpb::TxnResponse&) &&>;
  using OnAnswer = absl::AnyInvocable<void(meta::v1::EtcdAnswer&) &&>;

  // Calls `read` as KeyReads::Run does, once this member has all that was acknowledged before.
  void SyncAndRead(const google::protobuf::Message& origin, rpc::Done read);
  // In these two, `fill` moves a successful answer into the response.
  void Transact(const google::protobuf::Message& origin, etcdserverpb::TxnRequest txn,
                rpc::Done done, OnTxn fill);
  // Also fills `header`, unless it is null.
  void AskLeader(const google::protobuf::Message& origin, meta::v1::EtcdCall call,
                 etcdserverpb::ResponseHeader* header, rpc::Done done, OnAnswer fill = nullptr);
  // Runs a transaction of one operation, whose response `take` finds in the transaction's.
  template <typename Response>
  void TransactOne(const google::protobuf::Message& origin, etcdserverpb::RequestOp operation,
                   Response* (etcdserverpb::ResponseOp::*take)(), Response* response,
                   rpc::Done done);

  const Members* const members_;
  SharedKeys* const keys_;
  EtcdRouter router_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_ETCD_ETCD_API_H_
