#include "pd/etcd/meta_storage_api.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/abridged.h"
#include "common/base/bytes.h"
#include "common/errors/region_error.h"
#include "common/rpc/caller_check.h"
#include "pd/meta/meta_keys.h"

namespace flotilla::pd {
namespace {

constexpr std::string_view kControllerKey = "resource_group/controller";

void SetError(const absl::Status& status, meta_storagepb::ErrorType type,
              meta_storagepb::ResponseHeader* header) {
  header->mutable_error()->set_type(type);
  header->mutable_error()->set_message(Abridged(FromAbsl(status.message())));
}

// A refusal of the request itself goes into the header; an error that another member or a retry may
// avoid is the RPC's status.
void Finish(const absl::Status& status, meta_storagepb::ResponseHeader* header, rpc::Done done) {
  const bool is_refusal = !errors::IsUndetermined(status) &&
                          (absl::IsInvalidArgument(status) || absl::IsFailedPrecondition(status) ||
                           absl::IsOutOfRange(status));
  if (is_refusal) SetError(status, meta_storagepb::UNKNOWN, header);
  std::move(done)(is_refusal ? absl::OkStatus() : status);
}

absl::Status CheckKey(const std::string& key) {
  return key.empty() ? absl::InvalidArgumentError("key is not provided") : absl::OkStatus();
}

void CopyPair(mvccpb::KeyValue pair, meta_storagepb::KeyValue* copy) {
  copy->set_key(std::move(*pair.mutable_key()));
  copy->set_value(std::move(*pair.mutable_value()));
  copy->set_create_revision(pair.create_revision());
  copy->set_mod_revision(pair.mod_revision());
  copy->set_version(pair.version());
  copy->set_lease(pair.lease());
}

// As stored.
void ShowPair(mvccpb::KeyValue pair, meta_storagepb::KeyValue* copy) {
  ShowRevisions(pair);
  CopyPair(std::move(pair), copy);
}

}  // namespace

const std::string_view kControllerConfig = R"({"degraded-mode-wait-duration":"0s",
"ltb-max-wait-duration":"30s","ltb-token-rpc-max-delay":"1s","request-unit":{
"read-base-cost":0.125,"read-per-batch-base-cost":0.5,"read-cost-per-byte":0.0000152587890625,
"write-base-cost":1,"write-per-batch-base-cost":1,"write-cost-per-byte":0.0009765625,
"read-cpu-ms-cost":0.3333333333333333},"enable-controller-trace-log":"false"})";

absl::Status MetaStorageApi::Check(const meta_storagepb::RequestHeader& request) const {
  const std::shared_ptr<LeaderState> state = leadership_->Current();
  if (state == nullptr) return NotLeaderStatus();
  if (request.cluster_id() == 0 || request.cluster_id() == state->cluster_id.value()) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "mismatch cluster id, need ", state->cluster_id.value(), " but got ", request.cluster_id()));
}

void MetaStorageApi::FillHeader(meta_storagepb::ResponseHeader* header) const {
  header->set_cluster_id(keys_->ClusterId());
  header->set_revision(keys_->Revision());
}

void MetaStorageApi::Get(const meta_storagepb::GetRequest& request,
                         meta_storagepb::GetResponse* response, rpc::Done done) {
  keys_->reads().Run(
      request, [this, &request, response, done = std::move(done)](absl::Status status) mutable {
        if (status.ok()) status = Check(request.header());
        if (!status.ok()) return std::move(done)(std::move(status));
        Read(request, response, std::move(done));
      });
}

void MetaStorageApi::Read(const meta_storagepb::GetRequest& request,
                          meta_storagepb::GetResponse* response, rpc::Done done) const {
  FillHeader(response->mutable_header());
  absl::Status status = CheckKey(request.key());
  if (status.ok() && request.revision() > 0 &&
      request.revision() != response->header().revision()) {
    status = absl::InvalidArgumentError(
        absl::StrCat("values are kept as of the newest revision only, which is ",
                     response->header().revision(), ", not ", request.revision()));
  }
  if (!status.ok()) return Finish(status, response->mutable_header(), std::move(done));
  std::vector<mvccpb::KeyValue> found = keys_->FindWithGroups(request.key(), request.range_end());
  // Clients ask for this key when they start, and log a warning if it is absent.
  if (request.range_end().empty()) {
    AddFixedPair(kControllerKey, kControllerConfig, EtcdKeyRange(request.key(), ""), found);
  }
  response->set_count(static_cast<int64_t>(found.size()));
  if (request.limit() > 0 && found.size() > static_cast<size_t>(request.limit())) {
    found.resize(static_cast<size_t>(request.limit()));
    response->set_more(true);
  }
  for (mvccpb::KeyValue& pair : found) CopyPair(std::move(pair), response->add_kvs());
  std::move(done)(absl::OkStatus());
}

void MetaStorageApi::Change(const google::protobuf::Message& request, SharedKeys::Changes changes,
                            meta_storagepb::ResponseHeader* header, rpc::Done done,
                            absl::AnyInvocable<void(meta::v1::EtcdEvents&)> on_changed) {
  keys_->Change(rpc::CallerNoteOf(request), std::move(changes),
                [this, header, done = std::move(done), on_changed = std::move(on_changed)](
                    absl::StatusOr<meta::v1::EtcdEvents> events) mutable {
                  FillHeader(header);
                  if (!events.ok()) return Finish(events.status(), header, std::move(done));
                  on_changed(*events);
                  std::move(done)(absl::OkStatus());
                });
}

void MetaStorageApi::Put(const meta_storagepb::PutRequest& request,
                         meta_storagepb::PutResponse* response, rpc::Done done) {
  absl::Status status = Check(request.header());
  if (!status.ok()) return std::move(done)(std::move(status));
  if (request.lease() != 0) {
    FillHeader(response->mutable_header());
    return Finish(absl::InvalidArgumentError("leases are supported only by etcd's own Put"),
                  response->mutable_header(), std::move(done));
  }
  SharedKeys::Changes changes;
  changes.add_changes()->set_key(request.key());
  changes.mutable_changes(0)->set_value(request.value());
  Change(request, std::move(changes), response->mutable_header(), std::move(done),
         [response, with_before = request.prev_kv()](meta::v1::EtcdEvents& events) {
           if (!with_before || !events.events(0).has_before()) return;
           ShowPair(std::move(*events.mutable_events(0)->mutable_before()),
                    response->mutable_prev_kv());
         });
}

void MetaStorageApi::Delete(const meta_storagepb::DeleteRequest& request,
                            meta_storagepb::DeleteResponse* response, rpc::Done done) {
  absl::Status status = Check(request.header());
  if (!status.ok()) return std::move(done)(std::move(status));
  status = CheckKey(request.key());
  const std::string end = EtcdRangeEnd(request.key(), request.range_end());
  if (status.ok() && !end.empty() && end < request.key()) {
    status = absl::InvalidArgumentError("range_end lies before key; nothing was deleted");
  }
  if (!status.ok()) {
    FillHeader(response->mutable_header());
    return Finish(status, response->mutable_header(), std::move(done));
  }
  SharedKeys::Changes changes;
  changes.add_changes()->set_key(request.key());
  changes.mutable_changes(0)->set_range_end(request.range_end());
  changes.mutable_changes(0)->set_deletes(true);
  Change(request, std::move(changes), response->mutable_header(), std::move(done),
         [response, with_before = request.prev_kv()](meta::v1::EtcdEvents& events) {
           response->set_deleted(events.events_size());
           if (!with_before) return;
           for (auto& event : *events.mutable_events()) {
             ShowPair(std::move(*event.mutable_before()), response->add_prev_kvs());
           }
         });
}

absl::StatusOr<KeyWatch> MetaStorageApi::BeginWatch(
    const meta_storagepb::WatchRequest& request) const {
  absl::Status status = Check(request.header());
  if (status.ok()) status = CheckKey(request.key());
  if (!status.ok()) return status;
  return KeyWatch{
      .range = {request.key(), EtcdRangeEnd(request.key(), request.range_end())},
      .next = keys_->NextRevision(request.start_revision()),
      .with_before = request.prev_kv(),
  };
}

void MetaStorageApi::FillChanges(const KeyWatch& watch, const KeyHistory::Page& page,
                                 meta_storagepb::WatchResponse* response) const {
  for (const meta::v1::EtcdEvents& change : page.changes) {
    for (const meta::v1::EtcdEvents::Event& event : change.events()) {
      meta_storagepb::Event* const sent = response->add_events();
      sent->set_type(event.deletes() ? meta_storagepb::Event::DELETE : meta_storagepb::Event::PUT);
      ShowPair(event.pair(), sent->mutable_kv());
      if (watch.with_before && event.has_before())
        ShowPair(event.before(), sent->mutable_prev_kv());
    }
  }
  response->mutable_header()->set_cluster_id(keys_->ClusterId());
  response->mutable_header()->set_revision(SeenRevision(page.changes.back().revision()));
}

void MetaStorageApi::FillCompacted(int64_t first, meta_storagepb::WatchResponse* response) const {
  FillHeader(response->mutable_header());
  SetError(CompactedStatus(first), meta_storagepb::DATA_COMPACTED, response->mutable_header());
  response->set_compact_revision(SeenRevision(first));
}

}  // namespace flotilla::pd
