#include "pd/api/etcd_api.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/rpc/caller_check.h"

namespace flotilla::pd {
namespace {

absl::Status CheckRange(const etcdserverpb::RangeRequest& request) {
  if (request.key().empty()) return absl::InvalidArgumentError("key is not provided");
  if (request.revision() > 0 || request.min_mod_revision() > 0 || request.max_mod_revision() > 0 ||
      request.min_create_revision() > 0 || request.max_create_revision() > 0) {
    return absl::InvalidArgumentError("reads by revision are not supported");
  }
  // Without an order, etcd sorts by the target in ascending order.
  if (request.sort_target() != etcdserverpb::RangeRequest::KEY) {
    return absl::InvalidArgumentError("ranges are sorted by key only");
  }
  return absl::OkStatus();
}

}  // namespace

void EtcdApi::FillHeader(etcdserverpb::ResponseHeader* header) const {
  header->set_cluster_id(keys_->ClusterId());
  header->set_member_id(members_->self().id.value());
  // Never 0: clients take it for a server without revisions.
  header->set_revision(keys_->Revision());
}

void EtcdApi::Range(const etcdserverpb::RangeRequest& request,
                    etcdserverpb::RangeResponse* response, rpc::Done done) {
  if (absl::Status status = CheckRange(request); !status.ok()) {
    return std::move(done)(std::move(status));
  }
  if (request.serializable()) {
    AnswerRange(request, response);
    return std::move(done)(absl::OkStatus());
  }
  keys_->Sync([this, &request, response, done = std::move(done)](absl::Status status) mutable {
    if (status.ok()) AnswerRange(request, response);
    std::move(done)(std::move(status));
  });
}

void EtcdApi::AnswerRange(const etcdserverpb::RangeRequest& request,
                          etcdserverpb::RangeResponse* response) const {
  FillHeader(response->mutable_header());
  std::vector<mvccpb::KeyValue> found = keys_->Find(request.key(), request.range_end());
  response->set_count(static_cast<int64_t>(found.size()));
  if (request.sort_order() == etcdserverpb::RangeRequest::DESCEND) {
    std::reverse(found.begin(), found.end());
  }
  if (request.limit() > 0 && found.size() > static_cast<size_t>(request.limit())) {
    found.resize(static_cast<size_t>(request.limit()));
    response->set_more(true);
  }
  if (request.count_only()) return;
  for (mvccpb::KeyValue& pair : found) {
    if (request.keys_only()) pair.clear_value();
    *response->add_kvs() = std::move(pair);
  }
}

void EtcdApi::Put(const etcdserverpb::PutRequest& request, etcdserverpb::PutResponse* response,
                  rpc::Done done) {
  if (request.lease() != 0 || request.prev_kv() || request.ignore_value() ||
      request.ignore_lease()) {
    return std::move(done)(absl::InvalidArgumentError("puts take a key and a value only"));
  }
  SharedKeys::Changes changes;
  changes.add_changes()->set_key(request.key());
  changes.mutable_changes(0)->set_value(request.value());
  keys_->Change(rpc::CallerNoteOf(request), std::move(changes),
                [this, response, done = std::move(done)](
                    const absl::StatusOr<meta::v1::EtcdEvents>& events) mutable {
                  if (events.ok()) FillHeader(response->mutable_header());
                  std::move(done)(events.status());
                });
}

}  // namespace flotilla::pd
