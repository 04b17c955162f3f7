#include "pd/api/barrier_change.h"

#include <set>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/auth/directory.h"
#include "common/base/feed_name.h"
#include "common/base/status_macros.h"
#include "pd/api/audit.h"
#include "pd/api/gc_api.h"
#include "pd/gc/gc_rules.h"
#include "pd/meta/etcd_space.h"
#include "pd/tso/timestamp.h"

namespace flotilla::pd {
namespace {

// Clients set and delete shorter ones for their transactions and backups all the time.
constexpr int64_t kAuditedBarrierSeconds = 3600;

// The id of the barrier that the caller means by `name`.
std::string BarrierIdOf(const MetaReader& reader, const auth::Caller* caller,
                        const std::string& name, int64_t now_ms) {
  if (caller == nullptr) return name;
  const auto owns = [&](const std::string& id) {
    const auto barrier = MustRead(reader.Barrier(id));
    return barrier.has_value() && barrier->owner() == caller->name &&
           !IsBarrierExpired(*barrier, now_ms);
  };
  // A user keeps the barriers that are stored under their plain names with it as their owner, and
  // keeps its barriers when it gets or loses a role.
  const std::string id = PrivateBarrierId(name, caller->name);
  return owns(id) || (caller->sees_only_its_own() && !owns(name)) ? id : name;
}

}  // namespace

BarrierChange::BarrierChange(const MetaStore* store, const auth::Caller* caller,
                             const pdpb::RequestHeader* header, const std::string& name,
                             int64_t now_ms)
    : store_(store),
      caller_(caller),
      header_(header),
      id_(BarrierIdOf(store->reader(), caller, name, now_ms)),
      is_own_name_(id_ != name),
      now_ms_(now_ms),
      before_(MustRead(store->reader().Barrier(id_))) {
  if (before_.has_value() && IsBarrierExpired(*before_, now_ms)) before_.reset();
}

absl::Status BarrierChange::Set(uint64_t timestamp, int64_t ttl_seconds,
                                meta::v1::Command& command) const {
  if (ttl_seconds <= 0) {
    return absl::InvalidArgumentError(absl::StrCat("GC barrier with a TTL of ", ttl_seconds, " s"));
  }
  RETURN_IF_ERROR(CheckMayChange());
  meta::v1::GcBarrier& barrier = *command.mutable_set_gc_barrier()->mutable_barrier();
  barrier.set_barrier_id(id_);
  barrier.set_barrier_ts(timestamp);
  barrier.set_expires_at_ms(BarrierExpiryMs(ttl_seconds, now_ms_));
  if (is_user()) RETURN_IF_ERROR(CheckLife(barrier));
  barrier.set_caller(CallerText(*header_));
  if (caller_ != nullptr) barrier.set_owner(caller_->name);
  if (before_.has_value() && before_->is_private() && before_->owner() != barrier.owner()) {
    // An administrator only moves it.
    barrier.set_owner(before_->owner());
    *barrier.mutable_keyspaces() = before_->keyspaces();
  } else {
    for (const uint32_t id : KeyspacesHeldBy(store_->reader(), caller_)) barrier.add_keyspaces(id);
  }
  barrier.set_is_private(is_own_name_ || (before_.has_value() && before_->is_private()));
  if (before_.has_value() && before_->has_history_of())
    barrier.set_history_of(before_->history_of());
  // A feed is renewed every second, and the same barrier again is no news.
  const bool was_long =
      before_.has_value() && (id_.starts_with(kFeedBarrierPrefix) ||
                              BarrierTtlSeconds(*before_, now_ms_) > ttl_seconds / 2);
  if (IsOfAnother() || (ttl_seconds > kAuditedBarrierSeconds && !was_long)) {
    Audit("set", &barrier, command);
  }
  return absl::OkStatus();
}

absl::Status BarrierChange::Delete(meta::v1::Command& command) const {
  RETURN_IF_ERROR(CheckMayChange());
  command.mutable_delete_gc_barrier()->set_barrier_id(id_);
  if (before_.has_value() && (IsOfAnother() || id_.starts_with(kFeedBarrierPrefix) ||
                              BarrierTtlSeconds(*before_, now_ms_) > kAuditedBarrierSeconds)) {
    Audit("delete", nullptr, command);
  }
  return absl::OkStatus();
}

absl::Status BarrierChange::AdvanceSafePoint(uint64_t target, meta::v1::Command& command) const {
  command.mutable_advance_txn_safe_point()->set_target(target);
  return CheckIsAdmin("advancing the safe point as the service gc_worker");
}

absl::Status BarrierChange::CheckIsAdmin(const char* what) const {
  if (caller_ == nullptr) return absl::OkStatus();
  const auth::Credentials& shown = caller_->credentials;
  return tls::CheckRoles(shown.names, shown.roles, tls::Role::kAdmin, what);
}

absl::Status BarrierChange::CheckMayChange() const {
  if (id_.starts_with(kEtcdMinStartPrefix)) {
    RETURN_IF_ERROR(CheckIsAdmin("changing the GC barrier of a TiDB server"));
  }
  if (!is_user() || !before_.has_value() || before_->owner() == caller_->name) {
    return absl::OkStatus();
  }
  return caller_->Refuse(absl::StrCat("may not change the GC barrier or feed \"",
                                      absl::CHexEscape(id_), "\", which belongs to another user"));
}

absl::Status BarrierChange::CheckLife(const meta::v1::GcBarrier& barrier) const {
  if (caller_->rights->keys(auth::kRead).ranges().empty()) {
    return caller_->Refuse("may not hold back garbage collection without any grant");
  }
  // It counts from the timestamp, or renewals would keep an old one for ever.
  const int64_t seconds =
      auth::SettingsOf(MustRead(store_->reader().RightsHead())).barrier_life_seconds();
  const int64_t latest_ms =
      static_cast<int64_t>(barrier.barrier_ts() >> kLogicalBits) + seconds * 1000;
  if (barrier.expires_at_ms() != 0 && barrier.expires_at_ms() <= latest_ms) return absl::OkStatus();
  return caller_->Refuse(
      absl::StrCat("may not keep a GC barrier or feed until more than ", seconds,
                   " s after its timestamp (flotilla access set --barrier-life)"));
}

bool BarrierChange::IsOfAnother() const {
  return caller_ != nullptr && before_.has_value() &&
         !before_->caller().starts_with(absl::StrCat(absl::CHexEscape(caller_->name), " "));
}

void BarrierChange::Audit(const char* action, const meta::v1::GcBarrier* after,
                          meta::v1::Command& command) const {
  const auto text = [this](const meta::v1::GcBarrier* barrier) -> std::string {
    if (barrier == nullptr) return "";
    const std::string life = barrier->expires_at_ms() == 0
                                 ? "for ever"
                                 : absl::StrCat("for ", BarrierTtlSeconds(*barrier, now_ms_), " s");
    return absl::StrCat("timestamp ", barrier->barrier_ts(), " ", life,
                        barrier->caller().empty() ? "" : ", set by ", barrier->caller());
  };
  const bool is_feed = id_.starts_with(kFeedBarrierPrefix);
  const std::string subject =
      absl::StrCat(is_feed ? "feed " : "GC barrier ",
                   absl::CHexEscape(id_.substr(is_feed ? kFeedBarrierPrefix.size() : 0)));
  *command.mutable_audit() =
      AuditNote(*header_, action, subject)
          .Add("barrier", text(before_.has_value() ? &*before_ : nullptr), text(after))
          .Take();
}

bool MayHoldKeyspaces(const MetaReader& reader) {
  return MustRead(reader.RightsHead()).key_format() == auth::v1::FORMAT_V2;
}

std::vector<uint32_t> KeyspacesHeldBy(const MetaReader& reader, const auth::Caller* caller) {
  if (caller == nullptr || !caller->is_limited() || !MayHoldKeyspaces(reader)) return {};
  constexpr size_t kKeyspaceBytes = 4;
  std::set<uint32_t> ids;
  for (const KeyRange& range : caller->rights->keys(auth::kRead).ranges()) {
    const std::optional<uint32_t> first = GcKeyspaceOf(range.start);
    const std::optional<uint32_t> last = GcKeyspaceOf(range.end);
    if (!first.has_value() || !last.has_value() || range.start[0] != range.end[0]) return {};
    const uint32_t end = *last + (range.end.size() > kKeyspaceBytes ? 1 : 0);
    for (uint32_t id = *first; id < end; ++id) {
      ids.insert(id);
      if (ids.size() > kMaxHeldKeyspaces) return {};
    }
  }
  return {ids.begin(), ids.end()};
}

std::string BarrierNameFor(const MetaReader& reader, const auth::Caller* caller,
                           const meta::v1::GcBarrier& barrier, int64_t now_ms) {
  const std::string& id = barrier.barrier_id();
  if (caller == nullptr) return id;
  if (barrier.owner() == caller->name) return OwnNameOf(barrier);
  const bool is_hidden =
      caller->sees_only_its_own() || BarrierIdOf(reader, caller, id, now_ms) != id;
  return is_hidden ? "" : id;
}

}  // namespace flotilla::pd
