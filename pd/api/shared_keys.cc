#include "pd/api/shared_keys.h"

#include <algorithm>
#include <array>
#include <limits>
#include <string>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "pd/api/audit.h"
#include "pd/api/gc_api.h"
#include "pd/meta/gc_driver.h"
#include "pd/meta/member.h"
#include "pd/meta/meta_commands.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

struct Use {
  size_t keys = 0;
  size_t bytes = 0;
};

// By the quotas' places.
using Uses = std::array<Use, std::size(kKeyQuotas)>;

// Adds up keys and bytes by group. `sizes` maps each key to the size of key and value.
Uses Count(const absl::btree_map<std::string, size_t>& sizes) {
  Uses uses;
  for (const auto& [key, bytes] : sizes) {
    size_t group = 0;
    while (!std::string_view(key).starts_with(kKeyQuotas[group].prefix)) ++group;
    ++uses[group].keys;
    uses[group].bytes += bytes;
  }
  return uses;
}

// Keys below these are configuration. What else is written, such as safe points, clients write as
// they run.
constexpr std::string_view kAudited[] = {"/global/config", "resource_group/"};

std::string Readable(std::string_view key, const std::string& value) {
  pdextra::ResourceGroup group;
  const bool is_group = key.find("/settings/") != std::string_view::npos &&
                        key.starts_with("resource_group/") && group.ParseFromString(value);
  return is_group ? group.ShortDebugString() : absl::CHexEscape(value);
}

// Adds a pair that is always there, unless it is stored or lies outside of the range.
void AddFixed(std::string_view key, std::string value, const KeyRange& range,
              std::vector<mvccpb::KeyValue>& pairs) {
  if (!range.Contains(key)) return;
  const auto at = std::lower_bound(
      pairs.begin(), pairs.end(), key,
      [](const mvccpb::KeyValue& pair, std::string_view wanted) { return pair.key() < wanted; });
  if (at != pairs.end() && at->key() == key) return;
  mvccpb::KeyValue& pair = *pairs.emplace(at);
  pair.set_key(std::string(key));
  pair.set_value(std::move(value));
  pair.set_create_revision(1);
  pair.set_mod_revision(1);
  pair.set_version(1);
}

// What the changes write to the key of the safe point.
std::optional<uint64_t> SafePointIn(const meta::v1::ChangeEtcd& changes) {
  for (const meta::v1::ChangeEtcd::Change& change : changes.changes()) {
    uint64_t safe_point = 0;
    if (!change.deletes() && change.key() == kEtcdSafePointKey &&
        absl::SimpleAtoi(change.value(), &safe_point)) {
      return safe_point;
    }
  }
  return std::nullopt;
}

}  // namespace

absl::Status CheckKeyQuota(const MetaReader& reader, const meta::v1::ChangeEtcd& changes) {
  absl::btree_map<std::string, size_t> sizes;
  for (const mvccpb::KeyValue& pair : MustRead(reader.EtcdRange("", ""))) {
    sizes[pair.key()] = pair.key().size() + pair.value().size();
  }
  const Uses before = Count(sizes);
  for (const meta::v1::ChangeEtcd::Change& change : changes.changes()) {
    if (change.deletes()) {
      const std::string end = EtcdRangeEnd(change.key(), change.range_end());
      sizes.erase(sizes.lower_bound(change.key()),
                  end.empty() ? sizes.end() : sizes.lower_bound(end));
    } else {
      sizes[change.key()] = change.key().size() + change.value().size();
    }
  }
  const Uses after = Count(sizes);
  for (size_t i = 0; i < std::size(kKeyQuotas); ++i) {
    const KeyQuota& quota = kKeyQuotas[i];
    if ((after[i].keys <= quota.keys || after[i].keys <= before[i].keys) &&
        (after[i].bytes <= kMaxKeyGroupBytes || after[i].bytes <= before[i].bytes)) {
      continue;
    }
    return absl::ResourceExhaustedError(
        absl::StrCat("PD keeps at most ", quota.keys, " keys and ", kMaxKeyGroupBytes >> 20,
                     " MiB ", quota.prefix.empty() ? "outside of the known prefixes" : "below ",
                     ToAbsl(quota.prefix), ": delete some first"));
  }
  return absl::OkStatus();
}

pdextra::ResourceGroup DefaultGroup() {
  pdextra::ResourceGroup group;
  group.set_name(std::string(kDefaultGroup));
  group.set_mode(pdextra::RUMode);
  group.set_priority(8);
  auto* const settings = group.mutable_r_u_settings()->mutable_r_u()->mutable_settings();
  settings->set_fill_rate(std::numeric_limits<int32_t>::max());
  settings->set_burst_limit(-1);
  return group;
}

absl::Status CompactedStatus(int64_t first) {
  return absl::OutOfRangeError(absl::StrCat("changes before revision ", SeenRevision(first),
                                            " are not kept any more: read the keys again"));
}

void ShowRevisions(mvccpb::KeyValue& pair) {
  // A deleted key has none.
  if (pair.create_revision() != 0) pair.set_create_revision(SeenRevision(pair.create_revision()));
  pair.set_mod_revision(SeenRevision(pair.mod_revision()));
}

std::vector<mvccpb::KeyValue> SharedKeys::Find(std::string_view key,
                                               std::string_view range_end) const {
  const MetaReader reader = store_->reader();
  const KeyRange range{std::string(key), EtcdRangeEnd(key, range_end)};
  std::vector<mvccpb::KeyValue> pairs = MustRead(reader.EtcdRange(range.start, range.end));
  // The safe point's key always holds the current safe point, however it was advanced.
  const std::string safe_point = absl::StrCat(MustRead(reader.Gc()).txn_safe_point());
  for (mvccpb::KeyValue& pair : pairs) {
    ShowRevisions(pair);
    if (pair.key() == kEtcdSafePointKey) pair.set_value(safe_point);
  }
  if (safe_point != "0") AddFixed(kEtcdSafePointKey, safe_point, range, pairs);
  return pairs;
}

std::vector<mvccpb::KeyValue> SharedKeys::FindWithGroups(std::string_view key,
                                                         std::string_view range_end) const {
  const KeyRange range{std::string(key), EtcdRangeEnd(key, range_end)};
  std::vector<mvccpb::KeyValue> pairs = Find(key, range_end);
  AddFixed(absl::StrCat(ToAbsl(kGroupSettingsPath), ToAbsl(kDefaultGroup)),
           DefaultGroup().SerializeAsString(), range, pairs);
  return pairs;
}

int64_t SharedKeys::Revision() const {
  return SeenRevision(MustRead(store_->reader().Cluster()).etcd_revision());
}

int64_t SharedKeys::NextRevision(int64_t seen) const {
  return (seen > 0 ? seen : Revision() + 1) - SeenRevision(0);
}

uint64_t SharedKeys::ClusterId() const { return MustRead(store_->reader().Cluster()).cluster_id(); }

absl::Status SharedKeys::Check(const Changes& changes) const {
  if (const std::optional<uint64_t> target = SafePointIn(changes)) {
    RETURN_IF_ERROR(CheckSafePoint(*store_, *clock_, *target));
  }
  return CheckKeyQuota(store_->reader(), changes);
}

audit::v1::Entry SharedKeys::Describe(const pdpb::RequestHeader& caller,
                                      const Changes& changes) const {
  AuditNote note(caller, "change", "shared configuration");
  for (const Changes::Change& change : changes.changes()) {
    if (std::none_of(std::begin(kAudited), std::end(kAudited), [&change](std::string_view prefix) {
          return FromAbsl(change.key()).starts_with(prefix);
        })) {
      continue;
    }
    if (!change.deletes()) {
      const auto before = MustRead(store_->reader().Etcd(change.key()));
      note.Add(absl::CHexEscape(change.key()),
               before.has_value() ? Readable(change.key(), before->value()) : "",
               Readable(change.key(), change.value()));
      continue;
    }
    const std::string end = EtcdRangeEnd(change.key(), change.range_end());
    for (const mvccpb::KeyValue& pair : MustRead(store_->reader().EtcdRange(change.key(), end))) {
      note.Add(absl::CHexEscape(pair.key()), Readable(pair.key(), pair.value()), "");
    }
  }
  return note.Take();
}

void SharedKeys::Change(const pdpb::RequestHeader& caller, Changes changes, OnChanged done) {
  const std::shared_ptr<LeaderState> state = leadership_->Current();
  if (state == nullptr) return std::move(done)(NotLeaderStatus());
  if (absl::Status status = Check(changes); !status.ok()) return std::move(done)(status);
  if (const std::optional<uint64_t> target = SafePointIn(changes)) {
    NoteGcApplication(*store_, *state, *clock_, CallerText(caller), *target);
  }
  meta::v1::Command command;
  *command.mutable_audit() = Describe(caller, changes);
  if (store_->MayPropose(kChangeEtcdCommandLevel)) {
    *command.mutable_change_etcd() = std::move(changes);
  } else if (changes.changes_size() == 1 && !changes.changes(0).deletes()) {
    command.mutable_put_etcd()->set_key(changes.changes(0).key());
    command.mutable_put_etcd()->set_value(changes.changes(0).value());
  } else {
    return std::move(done)(
        absl::FailedPreconditionError("writing several keys at a time, or deleting one, needs the "
                                      "cluster's version 0.2.0: upgrade "
                                      "all PD members and stores first (`flotilla status`)"));
  }
  ProposeAudited(store_, state->term, std::move(command),
                 [done = std::move(done)](absl::StatusOr<meta::v1::Result> result) mutable {
                   if (!result.ok()) return std::move(done)(result.status());
                   std::move(done)(std::move(*result->mutable_etcd()));
                 });
}

}  // namespace flotilla::pd
