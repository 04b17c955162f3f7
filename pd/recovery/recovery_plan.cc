#include "pd/recovery/recovery_plan.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/base/bytes.h"
#include "common/base/history_keyspace.h"
#include "common/base/release.h"
#include "pd/keyspace/keyspace_rules.h"
#include "pd/meta/meta_keys.h"
#include "pd/recovery/metadata_copy.h"

namespace flotilla::pd {
namespace {

using pdrecovery::v1::Copy;
using pdrecovery::v1::Limits;
using pdrecovery::v1::PlanResponse;
using pdrecovery::v1::RefreshCopyRequest;

template <typename Message>
std::vector<Message> AllOf(const Copy& copy, std::string_view prefix) {
  std::vector<Message> all;
  for (const auto& pair : copy.pairs()) {
    Message message;
    if (pair.key().starts_with(prefix) && message.ParseFromString(pair.value())) {
      all.push_back(std::move(message));
    }
  }
  return all;
}

constexpr size_t kMaxNamed = 10;

class Planner {
 public:
  explicit Planner(const RecoveryView& view) : view_(view) {}

  Recovery Make() {
    *plan_.mutable_member() = view_.self;
    plan_.set_is_unused(!view_.is_used);
    if (view_.is_used) plan_.set_leader(view_.leader);
    ChooseSource();
    DescribeState();
    DescribeLosses();
    SetLimits();
    Refuse(Refusal());
    if (plan_.refusal().empty() && plan_.source() == PlanResponse::NOTHING) Refuse(MissingWords());
    return {plan_, plan_.refusal().empty() ? MakeOrder() : pdrecovery::v1::Order(), view_.new_id};
  }

 private:
  void ChooseSource() {
    if (view_.is_used) source_ = &view_.disk;
    if (view_.copy.has_value() &&
        (source_ == nullptr || IsLater(view_.copy->position(), source_->position()))) {
      source_ = &*view_.copy;
    }
    if (source_ == nullptr) {
      plan_.set_source(PlanResponse::NOTHING);
      if (!view_.reports.empty())
        plan_.set_cluster_id(view_.reports.front().request.copy().cluster_id());
      return;
    }
    plan_.set_source(source_ == &view_.disk ? PlanResponse::DISK : PlanResponse::STORE);
    plan_.set_cluster_id(source_->cluster_id());
    *plan_.mutable_position() = source_->position();
  }

  void DescribeState() {
    std::map<uint64_t, pdrecovery::v1::StoreLine> stores;
    if (source_ != nullptr) {
      for (const auto& member : AllOf<membership::v1::Member>(*source_, kMemberPrefix)) {
        if (member.id() != view_.self.id()) *plan_.add_given_up() = member;
      }
      for (const auto& store : AllOf<metapb::Store>(*source_, kStorePrefix))
        DescribeStore(store, stores);
      for (auto& one : AllOf<keyspacepb::KeyspaceMeta>(*source_, kKeyspacePrefix)) {
        *plan_.add_keyspaces() = std::move(one);
      }
    } else {
      for (const auto& one : view_.request.keyspaces()) *plan_.add_keyspaces() = one;
    }
    for (const auto& [report, age] : view_.reports) {
      pdrecovery::v1::StoreLine& line = stores[report.store().id()];
      line.set_id(report.store().id());
      line.set_address(report.store().address());
      line.set_has_reported(true);
      line.set_has_copy(report.copy().checksum() != 0);
    }
    for (auto& [id, line] : stores) *plan_.add_stores() = std::move(line);
    if (const std::string old = OldReports(); !old.empty()) {
      plan_.add_notes(absl::StrCat(old,
                                   ". Such a store has stopped, or it does not reach this member. "
                                   "Do not recover if it may still reach a leader of PD"));
    }
  }

  void DescribeLosses() {
    constexpr char kOpen[] =
        "every certificate with the role client will have all keys, also a revoked one, until "
        "`flotilla restore --only-settings` brings the rights back";
    if (source_ == nullptr) {
      if (view_.reports.empty()) return;
      plan_.add_notes(absl::StrCat("users, quotas and all other settings are lost: ", kOpen));
      return;
    }
    const bool omits_rights = std::ranges::count(source_->omitted(), KindOf(kRightsHeadKey)) > 0;
    if (omits_rights && !view_.is_used) {
      plan_.add_notes(absl::StrCat("the users are lost: ", kOpen));
    } else if (omits_rights || !AllOf<auth::v1::Head>(*source_, kRightsHeadKey).empty()) {
      plan_.add_notes(
          "the last changes of rights may be lost, so a revoked credential may be valid again: "
          "check `flotilla access show` afterwards");
    }
    // The disk has all kinds, whatever their size.
    if (source_ == &view_.disk) return;
    for (const std::string& kind : source_->omitted()) {
      plan_.add_notes(absl::StrCat("the stores' copy has no \"", kind,
                                   "\" records, which were too large for it"));
    }
  }

  void DescribeStore(const metapb::Store& store,
                     std::map<uint64_t, pdrecovery::v1::StoreLine>& stores) {
    if (store.state() == metapb::Tombstone) return;
    stores[store.id()].set_id(store.id());
    stores[store.id()].set_address(store.address());
  }

  // Without a majority the last allocated ids and timestamps are unknown.
  void SetLimits() {
    Limits& limits = *plan_.mutable_limits();
    if (view_.is_used) Raise(limits, view_.disk.limits());
    for (const auto& [report, age] : view_.reports) {
      Raise(limits, report.copy().limits());
      limits.set_next_id(
          std::max({limits.next_id(), report.store().id() + 1, report.findings().max_id() + 1}));
      for (const uint32_t id : report.findings().keyspaces()) {
        limits.set_next_keyspace_id(std::max(limits.next_keyspace_id(), KeyspaceNumber(id) + 1));
      }
    }
    for (const auto& keyspace : plan_.keyspaces()) {
      limits.set_next_keyspace_id(
          std::max(limits.next_keyspace_id(), KeyspaceNumber(keyspace.id()) + 1));
    }
    limits.set_next_id(limits.next_id() + kIdMargin);
    limits.set_timestamp_ms(
        std::max({limits.timestamp_ms(), view_.wall_ms, view_.request.timestamp_floor_ms()}) +
        kTimestampMarginMs);
    limits.set_next_keyspace_id(
        std::min(std::max<uint32_t>(1, limits.next_keyspace_id()) + kKeyspaceIdMargin,
                 std::max(kMaxKeyspaceId + 1, limits.next_keyspace_id())));
    limits.set_etcd_revision(limits.etcd_revision() + kRevisionMargin);
  }

  void Refuse(std::string why, bool is_temporary = false) {
    if (why.empty() || !plan_.refusal().empty()) return;
    plan_.set_refusal(std::move(why));
    plan_.set_is_temporary(is_temporary);
  }

  // When it reported.
  static bool HadLeader(const RefreshCopyRequest& report) {
    return report.leader_silent_ms() >= 0 &&
           std::chrono::milliseconds(report.leader_silent_ms()) < kLeaderSilence;
  }

  // Is the report evidence about PD's current leader? Stores that reach an unused member first
  // stop, because it is of another cluster: their last report stands.
  bool Counts(const StoreReport& report) const {
    return report.age < kFreshReport || (!view_.is_used && !HadLeader(report.request));
  }

  // "store 1 reported 40 s ago, ..."; empty: all reports are fresh.
  std::string OldReports() const {
    std::vector<std::string> old;
    size_t more = 0;
    for (const auto& [report, age] : view_.reports) {
      if (age < kFreshReport) continue;
      const int64_t seconds = std::chrono::duration_cast<std::chrono::seconds>(age).count();
      if (old.size() == kMaxNamed) {
        ++more;
      } else {
        old.push_back(
            absl::StrCat("store ", report.store().id(), " last reported ", seconds, " s ago"));
      }
    }
    if (more > 0) old.push_back(absl::StrCat(more, " more"));
    return absl::StrJoin(old, ", ");
  }

  // Reasons to refuse any recovery. Sets temporary ones itself.
  std::string Refusal() {
    if (!plan_.leader().empty()) {
      // A member notices within seconds that its leader is gone.
      Refuse(absl::StrCat("PD has a leader, member ", view_.leader, ": no recovery is needed"),
             /*is_temporary=*/view_.leader != view_.self.name());
      return "";
    }
    if (view_.reports.empty()) {
      Refuse(
          "no store has reported to this member yet. Stores report every few seconds to the "
          "addresses in their option --pd: start them, or restart them if they have stopped",
          /*is_temporary=*/true);
    } else if (std::none_of(view_.reports.begin(), view_.reports.end(),
                            [this](const StoreReport& report) { return Counts(report); })) {
      Refuse(absl::StrCat("no store reports to this member any more: ", OldReports(),
                          ". Start them, or restore their connection to this member"),
             /*is_temporary=*/true);
    }
    for (const auto& [report, age] : view_.reports) {
      if (report.copy().cluster_id() != plan_.cluster_id()) {
        return absl::StrCat("stores of two clusters have reported, ", plan_.cluster_id(), " and ",
                            report.copy().cluster_id(), " (store ", report.store().id(), " at ",
                            report.store().address(), ")");
      }
      const absl::Status release = CheckFloor(
          absl::StrCat("store ", report.store().id(), " runs release"), report.store().git_hash());
      if (!release.ok()) return std::string(release.message());
      if (age < kFreshReport && HadLeader(report)) {
        Refuse(
            absl::StrCat("store ", report.store().id(), " reached a leader of PD ",
                         report.leader_silent_ms() / 1000, " s ago: a majority may still be alive"),
            /*is_temporary=*/true);
      }
      if (report.copy().checksum() != 0 &&
          (source_ == nullptr || IsLater(report.copy().position(), source_->position()))) {
        Refuse(absl::StrCat("the copy of store ", report.store().id(), " has not arrived yet"),
               /*is_temporary=*/true);
      }
    }
    return "";
  }

  // If neither a disk nor a copy is left, the administrator must supply the information.
  std::string MissingWords() const {
    std::set<std::string> names = {std::string(kDefaultKeyspaceName)};
    for (const auto& keyspace : view_.request.keyspaces()) {
      const absl::Status checked = CheckKeyspaceName(keyspace.name());
      if (!checked.ok()) return std::string(FromAbsl(checked.message()));
      if (keyspace.id() > kMaxKeyspaceId || !names.insert(keyspace.name()).second) {
        return absl::StrCat("--keyspace: \"", keyspace.name(),
                            "\" is given twice, or its id is above ", kMaxKeyspaceId);
      }
    }
    std::set<uint32_t> nameless;
    for (const auto& [report, age] : view_.reports) {
      nameless.insert(report.findings().keyspaces().begin(), report.findings().keyspaces().end());
    }
    nameless.erase(0);
    for (const auto& keyspace : view_.request.keyspaces()) nameless.erase(keyspace.id());
    if (!nameless.empty()) {
      return absl::StrCat("no store has a copy of PD's metadata. The keyspaces ",
                          absl::StrJoin(nameless, ", "),
                          " hold data and have no name: name each with --keyspace ID=NAME");
    }
    if (view_.request.timestamp_floor_ms() == 0) {
      return "no store has a copy of PD's metadata, so the last timestamp is unknown: give a time "
             "after all timestamps with --timestamps-above";
    }
    return "";
  }

  pdrecovery::v1::Order MakeOrder() const {
    pdrecovery::v1::Order order;
    order.set_member_id(view_.new_id.value());
    order.set_uses_disk(view_.is_used);
    if (plan_.source() == PlanResponse::STORE) *order.mutable_copy() = *source_;
    order.set_cluster_id(plan_.cluster_id());
    order.set_recovered_at_ms(std::max(view_.wall_ms, plan_.position().recovered_at_ms() + 1));
    *order.mutable_limits() = plan_.limits();
    *order.mutable_keyspaces() = view_.request.keyspaces();
    for (const auto& [report, age] : view_.reports) *order.add_stores() = report.store();
    return order;
  }

  const RecoveryView& view_;
  const Copy* source_ = nullptr;
  PlanResponse plan_;
};

}  // namespace

Recovery PlanRecovery(const RecoveryView& view) { return Planner(view).Make(); }

}  // namespace flotilla::pd
