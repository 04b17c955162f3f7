#include "pd/etcd/global_config_api.h"

#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/abridged.h"
#include "common/base/bytes.h"
#include "common/rpc/caller_check.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_keys.h"

namespace flotilla::pd {
namespace {

std::string PathOr(const std::string& config_path) {
  return config_path.empty() ? "/global/config/" : config_path;
}

// "/global/config/" and "a" are "/global/config/a", whatever slashes there are.
std::string KeyOf(const std::string& config_path, const std::string& name) {
  std::string key =
      std::filesystem::path(absl::StrCat(PathOr(config_path), "/", name)).lexically_normal();
  if (key.size() > 1 && key.back() == '/') key.pop_back();
  return key;
}

}  // namespace

void GlobalConfigApi::StoreGlobalConfig(const pdpb::StoreGlobalConfigRequest& request,
                                        pdpb::StoreGlobalConfigResponse*, rpc::Done done) {
  SharedKeys::Changes changes;
  for (const pdpb::GlobalConfigItem& item : request.changes()) {
    SharedKeys::Changes::Change* const change = changes.add_changes();
    change->set_key(KeyOf(request.config_path(), item.name()));
    if (item.kind() == pdpb::DELETE) {
      change->set_deletes(true);
    } else {
      change->set_value(item.value().empty() ? item.payload() : item.value());
    }
  }
  keys_->Change(
      rpc::CallerNoteOf(request), std::move(changes),
      [done = std::move(done)](const absl::StatusOr<meta::v1::EtcdEvents>& events) mutable {
        std::move(done)(events.status());
      });
}

void GlobalConfigApi::LoadGlobalConfig(const pdpb::LoadGlobalConfigRequest& request,
                                       pdpb::LoadGlobalConfigResponse* response, rpc::Done done) {
  auto read = [this, &request, response, done = std::move(done)](absl::Status status) mutable {
    if (status.ok()) Load(request, response);
    std::move(done)(std::move(status));
  };
  keys_->Sync([this, &request, read = std::move(read)](absl::Status synced) mutable {
    if (!synced.ok()) return read(std::move(synced));
    keys_->reads().Run(request, std::move(read));
  });
}

void GlobalConfigApi::Load(const pdpb::LoadGlobalConfigRequest& request,
                           pdpb::LoadGlobalConfigResponse* response) const {
  for (const std::string& name : request.names()) {
    pdpb::GlobalConfigItem* const item = response->add_items();
    item->set_name(name);
    std::vector<mvccpb::KeyValue> found =
        keys_->FindWithGroups(KeyOf(request.config_path(), name), "");
    if (found.empty()) {
      item->mutable_error()->set_type(pdpb::GLOBAL_CONFIG_NOT_FOUND);
      item->mutable_error()->set_message(absl::StrCat("key ", Abridged(name), " not found"));
    } else {
      item->set_payload(std::move(*found.front().mutable_value()));
    }
  }
  if (!request.names().empty()) return;
  response->set_revision(keys_->Revision());
  const KeyRange range = PrefixRange(PathOr(request.config_path()));
  for (mvccpb::KeyValue& pair : keys_->FindWithGroups(range.start, range.end)) {
    pdpb::GlobalConfigItem* const item = response->add_items();
    item->set_name(std::move(*pair.mutable_key()));
    item->set_payload(std::move(*pair.mutable_value()));
  }
}

absl::StatusOr<KeyWatch> GlobalConfigApi::BeginWatch(
    const pdpb::WatchGlobalConfigRequest& request) const {
  return KeyWatch{.range = PrefixRange(PathOr(request.config_path())),
                  .next = keys_->NextRevision(request.revision()),
                  .with_before = true};
}

void GlobalConfigApi::FillChanges(const KeyWatch&, const KeyHistory::Page& page,
                                  pdpb::WatchGlobalConfigResponse* response) const {
  for (const meta::v1::EtcdEvents& change : page.changes) {
    for (const meta::v1::EtcdEvents::Event& event : change.events()) {
      pdpb::GlobalConfigItem* const item = response->add_changes();
      item->set_name(event.pair().key());
      item->set_kind(event.deletes() ? pdpb::DELETE : pdpb::PUT);
      item->set_payload(event.deletes() ? event.before().value() : event.pair().value());
    }
  }
  response->set_revision(SeenRevision(page.changes.back().revision()));
}

void GlobalConfigApi::FillCompacted(int64_t first,
                                    pdpb::WatchGlobalConfigResponse* response) const {
  response->mutable_header()->set_cluster_id(keys_->ClusterId());
  SetHeaderError(response->mutable_header(), pdpb::DATA_COMPACTED,
                 FromAbsl(CompactedStatus(first).message()));
}

}  // namespace flotilla::pd
