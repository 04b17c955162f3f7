// Replicated commands that create, change and delete keyspaces; the others are in meta_commands.cc.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/coding.h"
#include "common/base/history_keyspace.h"
#include "common/base/status_macros.h"
#include "pd/keyspace/keyspace_rules.h"
#include "pd/meta/meta_commands.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/meta_reader.h"
#include "pd/meta/rights_editor.h"

namespace flotilla::pd {
namespace {

using keyspace::v1::DeletedKeyspaces;

// A name is remembered for so long, so that no recent timestamp is refused for another name's sake.
constexpr int64_t kShortestNameMemoryMs = 600'000;
// Stores may still serve a keyspace for a moment after its deletion.
constexpr int64_t kDeletionDelayMs = 60'000;

// Ranges stay in order and apart from each other.
void AddDeleted(uint32_t id, DeletedKeyspaces& deleted) {
  DeletedKeyspaces::Range* const added = deleted.add_ranges();
  added->set_first(id);
  added->set_last(id);
  auto* const ranges = deleted.mutable_ranges();
  std::sort(ranges->begin(), ranges->end(),
            [](const auto& a, const auto& b) { return a.first() < b.first(); });
  int kept = 0;
  for (int i = 1; i < ranges->size(); ++i) {
    if (ranges->Get(kept).last() + 1 == ranges->Get(i).first()) {
      ranges->Mutable(kept)->set_last(ranges->Get(i).last());
    } else {
      ranges->SwapElements(++kept, i);
    }
  }
  ranges->DeleteSubrange(kept + 1, ranges->size() - kept - 1);
}

}  // namespace

keyspacepb::KeyspaceMeta MetaCommands::AddKeyspace(uint32_t id, std::string_view name) {
  keyspacepb::KeyspaceMeta keyspace;
  keyspace.set_id(id);
  keyspace.set_name(std::string(name));
  keyspace.set_state(keyspacepb::ENABLED);
  keyspace.set_created_at(now_ms_ / 1000);
  keyspace.set_state_changed_at(now_ms_ / 1000);
  Put(KeyspaceKey(id), keyspace);
  std::string encoded_id;
  PutBigEndian32(encoded_id, id);
  batch_->Put(engine::ColumnFamily::kMeta, KeyspaceNameKey(name), encoded_id);
  return keyspace;
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::CreateKeyspace& command) {
  RETURN_IF_ERROR(CheckKeyspaceName(command.name()));
  if (MustRead(reader_->KeyspaceByName(command.name())).has_value()) {
    return absl::AlreadyExistsError(
        absl::StrCat("keyspace \"", command.name(), "\" exists already"));
  }
  meta::v1::ClusterMeta cluster = Cluster();
  const uint32_t id = cluster.next_keyspace_id();
  if (id == 0) return absl::FailedPreconditionError("the cluster has no id yet");
  if (id > KeyspaceNumber(kMaxKeyspaceId)) {
    return absl::ResourceExhaustedError(
        absl::StrCat("all ", KeyspaceNumber(kMaxKeyspaceId), " keyspaces exist"));
  }
  cluster.set_next_keyspace_id(id + 1);
  Put(kClusterKey, cluster);
  keyspacepb::KeyspaceMeta keyspace =
      AddKeyspace(command.has_history() ? id | kHistoryBit : id, command.name());
  *keyspace.mutable_config() = command.config();
  Put(KeyspaceKey(keyspace.id()), keyspace);
  keyspace::v1::Succession succession;
  const bool had_holder = MustRead(reader_->Succession(command.name())).has_value();
  succession.set_since_ms(had_holder ? now_ms_ : std::min(now_ms_, cluster.forgotten_names_ms()));
  if (had_holder || succession.since_ms() != 0) {
    Put(std::string(kSuccessionPrefix) + command.name(), succession);
  }
  RightsEditor(reader_, batch_, now_ms_).OnKeyspaceCreated();
  meta::v1::Result result;
  *result.mutable_keyspace() = std::move(keyspace);
  return result;
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::UpdateKeyspaceState& command) {
  std::optional<keyspacepb::KeyspaceMeta> keyspace = MustRead(reader_->Keyspace(command.id()));
  if (!keyspace.has_value()) {
    return absl::NotFoundError(absl::StrCat("keyspace ", command.id(), " does not exist"));
  }
  if (command.id() == 0) {
    return absl::InvalidArgumentError("the state of the default keyspace cannot be changed");
  }
  // Enabled and disabled may alternate; archived and tombstone are further steps without return.
  const bool back =
      keyspace->state() >= keyspacepb::ARCHIVED && command.state() < keyspace->state();
  const bool skips =
      command.state() == keyspacepb::TOMBSTONE && keyspace->state() < keyspacepb::ARCHIVED;
  const bool archives_enabled =
      command.state() == keyspacepb::ARCHIVED && keyspace->state() == keyspacepb::ENABLED;
  if (back || skips || archives_enabled) {
    return absl::FailedPreconditionError(
        absl::StrCat("keyspace ", command.id(), " cannot go from ",
                     keyspacepb::KeyspaceState_Name(keyspace->state()), " to ",
                     keyspacepb::KeyspaceState_Name(command.state())));
  }
  if (keyspace->state() != command.state()) {
    keyspace->set_state(command.state());
    keyspace->set_state_changed_at(now_ms_ / 1000);
    Put(KeyspaceKey(command.id()), *keyspace);
  }
  meta::v1::Result result;
  *result.mutable_keyspace() = *std::move(keyspace);
  return result;
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::SwitchHistory& command) {
  std::optional<keyspacepb::KeyspaceMeta> keyspace =
      MustRead(reader_->Keyspace(command.keyspace_id()));
  if (!keyspace.has_value()) {
    return absl::NotFoundError(absl::StrCat("keyspace ", command.keyspace_id(), " does not exist"));
  }
  keyspace->mutable_config()->erase(kHistoryEntry);
  if (command.is_on()) (*keyspace->mutable_config())[kHistoryEntry] = "true";
  Put(KeyspaceKey(keyspace->id()), *keyspace);
  meta::v1::Result result;
  *result.mutable_keyspace() = *std::move(keyspace);
  return result;
}

MetaCommands::ResultOr MetaCommands::Do(const usage::v1::Quota& change) {
  if (!MustRead(reader_->Keyspace(change.keyspace_id())).has_value()) {
    return absl::NotFoundError(absl::StrCat("keyspace \"", change.keyspace(), "\" does not exist"));
  }
  usage::v1::Quota quota = MustRead(reader_->Quota(change.keyspace_id()));
  const bool is_new = quota.keyspace().empty();
  quota.MergeFrom(change);
  if (quota.size_bytes() == 0 && quota.requests_per_second() == 0 && !quota.audits_writes()) {
    batch_->Delete(engine::ColumnFamily::kMeta, QuotaKey(quota.keyspace_id()));
  } else if (is_new && MustRead(reader_->Quotas()).size() >= kMaxQuotas) {
    return absl::FailedPreconditionError(
        absl::StrCat("at most ", kMaxQuotas, " keyspaces can have a quota or audited writes"));
  } else {
    Put(QuotaKey(quota.keyspace_id()), quota);
  }
  return meta::v1::Result();
}

// Each keyspace that is created later counts as the successor of the forgotten ones.
void MetaCommands::ForgetOldNames() {
  std::vector<std::pair<int64_t, std::string>> vacant;
  for (auto& [key, succession] : MustRead(reader_->Successions())) {
    if (succession.since_ms() != 0) continue;
    if (succession.vacant_since_ms() == 0) {
      succession.set_vacant_since_ms(now_ms_);
      Put(key, succession);
    }
    vacant.emplace_back(succession.vacant_since_ms(), key);
  }
  std::ranges::sort(vacant);
  meta::v1::ClusterMeta cluster = Cluster();
  for (size_t i = 0; i + kRememberedNames <= vacant.size(); ++i) {
    const auto& [since_ms, key] = vacant[i];
    if (since_ms > now_ms_ - kShortestNameMemoryMs) break;
    batch_->Delete(kMeta, key);
    cluster.set_forgotten_names_ms(
        std::max(cluster.forgotten_names_ms(), since_ms + kDeletionDelayMs));
  }
  Put(kClusterKey, cluster);
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::DeleteKeyspace& command) {
  std::optional<keyspacepb::KeyspaceMeta> keyspace = MustRead(reader_->Keyspace(command.id()));
  if (!keyspace.has_value()) {
    return absl::NotFoundError(absl::StrCat("keyspace ", command.id(), " does not exist"));
  }
  if (command.id() == 0) {
    return absl::InvalidArgumentError("the default keyspace cannot be deleted");
  }
  batch_->Delete(engine::ColumnFamily::kMeta, KeyspaceKey(command.id()));
  batch_->Delete(engine::ColumnFamily::kMeta, KeyspaceNameKey(keyspace->name()));
  batch_->Delete(engine::ColumnFamily::kMeta, QuotaKey(command.id()));
  DeletedKeyspaces deleted = MustRead(reader_->DeletedKeyspaces());
  deleted.set_version(deleted.version() + 1);
  AddDeleted(command.id(), deleted);
  keyspace::v1::Succession vacancy;
  if (command.compacts_records()) {
    // No keyspace gets the other id of this number, which would stay as a gap between two ranges.
    AddDeleted(command.id() ^ kHistoryBit, deleted);
    ForgetOldNames();
    vacancy.set_vacant_since_ms(now_ms_);
  }
  if (command.remembers_name()) Put(std::string(kSuccessionPrefix) + keyspace->name(), vacancy);
  Put(kDeletedKeyspacesKey, deleted);
  RightsEditor(reader_, batch_, now_ms_).OnKeyspaceDeleted(keyspace->name());
  meta::v1::Result result;
  *result.mutable_keyspace() = *std::move(keyspace);
  return result;
}

}  // namespace flotilla::pd
