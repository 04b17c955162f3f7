// The slice of etcd's KV service that clients of PD use: a few small facts under plain keys, and
// the garbage collection's safe point, which older clients read as a key.
//
// Range is answered by every member, linearizably; Put by the leader alone: a client of etcd tries
// the next member on Unavailable.
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_ETCD_API_H_
#define FLOTILLA_PD_API_ETCD_API_H_

#include "common/rpc/done.h"
#include "etcd/etcdserverpb.pb.h"
#include "pd/api/shared_keys.h"
#include "pd/meta/members.h"

namespace flotilla::pd {

class EtcdApi {
 public:
  // Both must outlive the API.
  EtcdApi(const Members* members, SharedKeys* keys) : members_(members), keys_(keys) {}

  // InvalidArgument for what the slice does not have: old revisions and orders by other than key.
  void Range(const etcdserverpb::RangeRequest& request, etcdserverpb::RangeResponse* response,
             rpc::Done done);
  // InvalidArgument for what is not supported: leases and previous values. The rest is as
  // SharedKeys::Change has it.
  void Put(const etcdserverpb::PutRequest& request, etcdserverpb::PutResponse* response,
           rpc::Done done);

 private:
  void AnswerRange(const etcdserverpb::RangeRequest& request,
                   etcdserverpb::RangeResponse* response) const;
  void FillHeader(etcdserverpb::ResponseHeader* header) const;

  const Members* const members_;
  SharedKeys* const keys_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_ETCD_API_H_
