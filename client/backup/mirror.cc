#include "client/backup/mirror.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "client/backup/archive.h"
#include "client/backup/promotion.h"
#include "client/backup/restore_fences.h"
#include "client/backup/set_mirror.h"
#include "client/backup/settings_mirror.h"
#include "client/feed/follow.h"
#include "client/toolkit/byte_text.h"
#include "client/toolkit/feed_text.h"
#include "client/toolkit/table.h"
#include "client/toolkit/time_text.h"
#include "common/backup/fence.h"
#include "common/backup/replaced.h"
#include "common/base/bytes.h"
#include "common/base/feed_name.h"

namespace flotilla::backup {
namespace {

constexpr env::Duration kPositionInterval = std::chrono::seconds(1);
constexpr env::Duration kMirrorTick = std::chrono::milliseconds(50);

std::string BarrierOfMirror(uint64_t target_id, const Scope& scope) {
  return BarrierOfFeed(std::string(kMirrorFeedPrefix) + NameOfMirror(target_id, scope));
}

class Mirrorer {
 public:
  Mirrorer(Cluster& source, Cluster& target, const MirrorOptions& options, MirrorState& state)
      : source_(source),
        target_(target),
        runtime_(source.runtime()),
        options_(options),
        state_(state),
        parts_{&source, &target, {}, &options, [this] { return Save(); }, &state.events} {}

  StatusTask Run() {
    absl::Status status = co_await TakeOver();
    // An earlier process may have saved once more.
    while (absl::IsAlreadyExists(status) && record_.revision() > 1) status = co_await TakeOver();
    CO_RETURN_IF_ERROR(status);
    state_.has_begun = true;
    status = co_await Supervise();
    for (auto& [id, set] : sets_) set.Stop();
    const auto is_running = [](const auto& entry) { return entry.second.is_running(); };
    while (std::ranges::any_of(sets_, is_running)) {
      (co_await runtime_.Sleep(std::chrono::milliseconds(5))).IgnoreError();
    }
    if (absl::IsCancelled(status) && is_target_there_ && !sets_.empty())
      (co_await Save()).IgnoreError();
    co_return status;
  }

 private:
  StatusTask TakeOver() {
    const std::string name = NameOfMirror(source_.id(), options_.scope);
    CO_ASSIGN_OR_RETURN(record_, co_await LoadMirror(target_, name));
    if (record_.is_promoted() && options_.replaces) CO_RETURN_IF_ERROR(co_await DropIfReplaced());
    CO_ASSIGN_OR_RETURN(listed_at_, co_await source_.NewTimestamp());
    CO_ASSIGN_OR_RETURN(parts_.fence, co_await NewWriter(target_, name));
    if (record_.name().empty()) {
      CO_RETURN_IF_ERROR(co_await CheckSets());
      record_.set_position(listed_at_);
      record_.set_is_copying(true);
    }
    // A stored record may have one position for all sets instead of their copies. Its mirror may
    // have written anything beyond that position.
    for (int i = record_.copies_size(); i < record_.sets_size(); ++i) {
      v1::Mirror::Copy& copy = *record_.add_copies();
      copy.set_set(record_.sets(i));
      copy.set_position(record_.is_copying() ? 0 : record_.position());
      copy.set_reach(listed_at_);
    }
    if (options_.replaces && !record_.names_left_out()) {
      const std::string reverse = NameOfMirror(target_.id(), options_.scope);
      CO_ASSIGN_OR_RETURN(const v1::Mirror earlier, co_await LoadMirror(source_, reverse));
      settings_.ReturnFrom(earlier);
    }
    settings_at_ = record_.position();
    record_.set_name(name);
    record_.mutable_source_addresses()->Assign(options_.source_addresses.begin(),
                                               options_.source_addresses.end());
    record_.set_writer(parts_.fence.writer());
    CO_RETURN_IF_ERROR(co_await SaveRecord());
    const absl::Status held = co_await HoldBackGc();
    if (!absl::IsUnknown(held)) co_return held;
    if (options_.replaces || record_.is_copying()) co_return absl::OkStatus();
    co_return absl::FailedPreconditionError(
        fmt::format("the mirror has lost changes; copy the keys anew with --replace, or end it "
                    "with --forget: {}",
                    FromAbsl(held.message())));
  }

  // A promotion counts no more once the source has replaced the target in turn. With --forget, the
  // target would take writes until the new mirror has fenced it.
  StatusTask DropIfReplaced() {
    CO_ASSIGN_OR_RETURN(const bool is_closed, co_await IsClosedSource(target_, record_.name()));
    if (!is_closed) co_return absl::OkStatus();
    v1::JobsChange change;
    change.set_delete_mirror(std::exchange(record_, {}).name());
    co_return co_await target_.ChangeJobs(change);
  }

  // A new mirror writes nothing before it knows that no keys of the target are in its way.
  StatusTask CheckSets() {
    CO_ASSIGN_OR_RETURN(const v1::Contents contents, co_await source_.ListSets(options_.scope));
    for (const v1::KeySet& set : contents.sets()) {
      if (HasFeed(set, contents.has_raw_history()) && !options_.replaces)
        CO_RETURN_IF_ERROR(co_await CheckUnused(target_, set));
    }
    // On the way back, the target still keeps the changes for the mirror that was promoted.
    (co_await ForgetInSource(target_, source_.id(), options_.scope)).IgnoreError();
    co_return absl::OkStatus();
  }

  StatusTask Supervise() {
    for (env::Instant next;;) {
      const bool is_due = runtime_.clock().Now() >= next;
      if (is_due) {
        const absl::Status listed = co_await Refresh();
        if (!IsOutage(listed) || sets_.empty()) CO_RETURN_IF_ERROR(listed);
        if (!listed.ok())
          runtime_.Notify(fmt::format("waiting for PD: {}", FromAbsl(listed.message())));
        next = runtime_.clock().Now() + kPositionInterval;
      }
      uint64_t shown = settings_at_;
      for (const auto& [id, set] : sets_) {
        if (set.trouble().ok() && !gone_.contains(id)) shown = std::min(shown, set.shown());
      }
      // The first position at which the target is complete is reported at once.
      if (is_due || (shown >= began_at_ && state_.position < began_at_)) {
        const absl::Status saved = co_await Save();
        if (!IsOutage(saved)) CO_RETURN_IF_ERROR(saved);
        if (saved.ok()) {
          state_.position = shown;
          state_.troubles.assign(record_.troubles().begin(), record_.troubles().end());
          // If this fails, the next position saves it.
          (co_await HoldBackGc()).IgnoreError();
        }
      }
      CO_RETURN_IF_ERROR(co_await runtime_.Sleep(kMirrorTick));
    }
  }

  // Begins to mirror the new sets of the source, and stops those that are gone.
  StatusTask Refresh() {
    CO_RETURN_IF_ERROR(co_await source_.LearnTime());
    CO_ASSIGN_OR_RETURN(const uint64_t now, co_await source_.NewTimestamp());
    CO_ASSIGN_OR_RETURN(const v1::Contents contents, co_await source_.ListSets(options_.scope));
    CO_ASSIGN_OR_RETURN(const auto listed, SetsWithFeeds(contents));
    listed_at_ = now;
    if (began_at_ == UINT64_MAX && contents.has_raw_history() && options_.scope.keyspace != "") {
      runtime_.Notify(HistoryNotice("mirror"));
    }
    began_at_ = std::min(began_at_, now);
    NoteLeft(listed);
    for (auto& [id, set] : sets_) {
      if (listed.contains(id) || !gone_.insert(id).second) continue;
      runtime_.Notify(fmt::format("the {} are deleted or archived", NameOf(set.set())));
      set.Stop();
    }
    std::erase_if(sets_, [this](const auto& entry) {
      return !entry.second.is_running() && gone_.erase(entry.first) > 0;
    });
    const bool is_first = sets_.empty();
    for (const auto& [id, set] : listed) {
      // A keyspace's successor waits until the coroutines of its name have ended.
      const auto has_name = [&name = set.keyspace(), this](const std::string& other) {
        return sets_.at(other).set().keyspace() == name;
      };
      if (sets_.contains(id) || std::ranges::any_of(gone_, has_name)) continue;
      std::optional<v1::Mirror::Copy> copy;
      const auto saved = std::ranges::find(record_.copies(), id, &v1::Mirror::Copy::set);
      if (is_first && saved != record_.copies().end()) copy = *saved;
      sets_.try_emplace(id, &parts_, set, std::move(copy));
    }
    // The access mode and the revocations come before the first keys.
    const absl::Status followed = co_await FollowSettings(contents);
    for (auto& [id, set] : sets_) {
      if (followed.ok() && !set.is_running() && !gone_.contains(id)) set.Run();
    }
    CO_RETURN_IF_ERROR(followed);
    if (record_.left().empty()) co_return absl::OkStatus();
    CO_ASSIGN_OR_RETURN(const auto present, co_await ListSetsWithFeeds(target_, options_.scope));
    NameLeft(present);
    if (contents.left_out().empty()) co_return absl::OkStatus();
    co_return co_await DisableArchived(present);
  }

  // The source may have disabled and archived a keyspace between two listings.
  StatusTask DisableArchived(const std::map<std::string, v1::KeySet>& in_target) {
    for (const auto& entry : in_target) {
      const v1::KeySet& set = entry.second;
      if (set.is_disabled() ||
          std::ranges::count(record_.left(), set.keyspace(), &v1::Mirror::Copy::set) == 0)
        continue;
      const auto original = co_await source_.FindKeyspace(set.keyspace());
      if (absl::IsNotFound(original.status())) continue;
      CO_RETURN_IF_ERROR(original.status());
      if (original->state() < keyspacepb::ARCHIVED) continue;
      // This fails after a promotion.
      CO_RETURN_IF_ERROR(co_await Save());
      CO_RETURN_IF_ERROR(co_await target_.SetDisabled(set.keyspace_id(), true));
    }
    co_return absl::OkStatus();
  }

  StatusTask FollowSettings(const v1::Contents& contents) {
    const Scope everything;
    CO_ASSIGN_OR_RETURN(const v1::Contents present, co_await target_.ListSets(everything));
    std::set<uint32_t> present_ids;
    for (const v1::KeySet& set : present.sets()) present_ids.insert(set.keyspace_id());
    SettingsMirror::Keyspaces keyspaces;
    std::set<std::string> unclaimed;
    bool is_complete = true;
    for (const v1::KeySet& set : contents.sets()) {
      if (!HasFeed(set, contents.has_raw_history())) continue;
      keyspaces[set.keyspace()] = set;
      const auto mirror = sets_.find(IdOf(set));
      if (mirror != sets_.end() && mirror->second.copy().has_value() &&
          present_ids.contains(mirror->second.copy()->keyspace_id()))
        continue;
      unclaimed.insert(set.keyspace());
      is_complete &= mirror != sets_.end() && !mirror->second.trouble().ok();
    }
    for (const std::string& name : unclaimed) keyspaces.erase(name);
    CO_ASSIGN_OR_RETURN(const SettingsMirror::Report report,
                        co_await settings_.Follow(keyspaces, present));
    // A keyspace that the target does not have yet gets its grants in a later round.
    if (is_complete) settings_at_ = listed_at_;
    if (std::exchange(settings_trouble_, report.trouble) != report.trouble &&
        !report.trouble.empty())
      runtime_.Notify(report.trouble);
    std::vector<std::string> left_out = KeysLeftOutOf(contents, present);
    left_out.insert(left_out.end(), report.left_out.begin(), report.left_out.end());
    for (const std::string& text : left_out) {
      if (std::ranges::count(state_.left_out, text) == 0) runtime_.Notify("not mirrored: " + text);
    }
    state_.left_out = left_out;
    record_.mutable_left_out()->Assign(left_out.begin(), left_out.end());
    record_.set_names_left_out(true);
    co_return absl::OkStatus();
  }

  void NoteLeft(const std::map<std::string, v1::KeySet>& listed) {
    for (const v1::Mirror::Copy& copy : record_.copies()) {
      const auto is_same = [&](const auto& one) { return one.keyspace_id() == copy.keyspace_id(); };
      if (listed.contains(copy.set()) || !copy.has_keyspace_id() ||
          record_.left_size() == toolkit::kMaxLeftKeyspaces ||
          std::ranges::any_of(record_.left(), is_same)) {
        continue;
      }
      (*record_.add_left() = copy).clear_set();
    }
  }

  // It drops the keyspaces that the target has deleted too, or that are mirrored again.
  void NameLeft(const std::map<std::string, v1::KeySet>& in_target) {
    std::map<uint32_t, std::string> names;
    for (const auto& [id, set] : in_target) names[set.keyspace_id()] = set.keyspace();
    // One of a keyspace's two sets may be mirrored again while the other keeps its old keys.
    std::set<std::string> behind;
    for (const auto& [id, set] : sets_) {
      if (!gone_.contains(id) && !set.copy().has_value()) behind.insert(set.set().keyspace());
    }
    for (const auto& [id, set] : sets_) {
      if (gone_.contains(id) || behind.contains(set.set().keyspace())) continue;
      names.erase(set.copy()->keyspace_id());
    }
    for (v1::Mirror::Copy& left : std::exchange(*record_.mutable_left(), {})) {
      left.set_set(names[left.keyspace_id()]);
      if (!left.set().empty()) *record_.add_left() = left;
    }
  }

  StatusTask Save() {
    // The record has room for 1,024 sets, but not for as many sentences.
    constexpr uint64_t kMaxTroubles = 8;
    constexpr size_t kMaxTroubleBytes = 400;
    record_.clear_sets();
    record_.clear_copies();
    record_.clear_troubles();
    record_.set_is_copying(false);
    uint64_t position = settings_at_;
    uint64_t troubles = 0;
    for (const auto& [id, set] : sets_) {
      if (gone_.contains(id)) continue;
      position = std::min(position, set.needed());
      record_.set_is_copying(record_.is_copying() || (set.is_copying() && set.trouble().ok()));
      if (set.copy().has_value()) {
        record_.add_sets(id);
        *record_.add_copies() = *set.copy();
      }
      if (set.trouble().ok() || ++troubles > kMaxTroubles) continue;
      record_.add_troubles(fmt::format(
          "the {} are not mirrored: {}", NameOf(set.set()),
          toolkit::ToText(FromAbsl(set.trouble().message()).substr(0, kMaxTroubleBytes))));
    }
    if (troubles > kMaxTroubles) {
      record_.add_troubles(fmt::format("the keys of {} are not mirrored either",
                                       toolkit::Counted(troubles - kMaxTroubles, "more key set")));
    }
    if (!settings_trouble_.empty()) record_.add_troubles(settings_trouble_);
    record_.set_position(position);
    return SaveRecord();
  }

  StatusTask SaveRecord() {
    record_.set_revision(record_.revision() + 1);
    v1::JobsChange change;
    *change.mutable_set_mirror() = record_;
    const absl::Status status = co_await target_.ChangeJobs(change);
    is_target_there_ = status.ok();
    CO_RETURN_IF_ERROR(status);
    for (const v1::Mirror::Copy& copy : change.set_mirror().copies()) {
      if (const auto set = sets_.find(copy.set()); set != sets_.end()) set->second.OnSaved(copy);
    }
    co_return status;
  }

  StatusTask HoldBackGc() {
    return source_.SetBarrier(BarrierOfMirror(target_.id(), options_.scope), record_.position(),
                              feed::kPositionTtl, options_.scope);
  }

  Cluster& source_;
  Cluster& target_;
  Runtime& runtime_;
  const MirrorOptions& options_;
  MirrorState& state_;
  SetMirror::Parts parts_;
  SettingsMirror settings_{&parts_};
  // The target has the source's rights and quotas as of this timestamp, unless there is trouble.
  uint64_t settings_at_ = 0;
  std::string settings_trouble_;
  v1::Mirror record_;
  // When the sets were listed first and last. A keyspace that was not there had no keys then.
  uint64_t began_at_ = UINT64_MAX;
  uint64_t listed_at_ = 0;
  bool is_target_there_ = false;
  // The keys are those that IdOf returns.
  std::map<std::string, SetMirror> sets_;
  // These sets are stopped, but their coroutines may still run.
  std::set<std::string> gone_;
};

}  // namespace

StatusTask RunMirror(Cluster& source, Cluster& target, const MirrorOptions& options,
                     MirrorState& state) {
  if (source.id() == target.id()) {
    co_return absl::InvalidArgumentError(
        "--to names the cluster that --pd names; give it the addresses of the standby");
  }
  CO_ASSIGN_OR_RETURN(const v1::Jobs jobs, co_await source.GetJobs());
  const std::string of_all = NameOfMirror(target.id(), Scope());
  for (const v1::Mirror& mirror : jobs.mirrors()) {
    const bool overlaps =
        mirror.name() == of_all ||
        (options.scope.keyspace ? mirror.name() == NameOfMirror(target.id(), options.scope)
                                : mirror.name().starts_with(of_all + "-"));
    if (mirror.is_promoted() || !overlaps) continue;
    co_return absl::FailedPreconditionError(fmt::format(
        "cluster {} is itself a standby of the target; swap --pd and --to, or let it take over "
        "first with `flotilla mirror promote`",
        source.id()));
  }
  Mirrorer mirrorer(source, target, options, state);
  co_return co_await mirrorer.Run();
}

std::string NameOfMirror(uint64_t source_id, const Scope& scope) {
  return fmt::format("{}{}", source_id, scope.keyspace ? "-" + *scope.keyspace : "");
}

TaskOr<std::vector<std::string>> FindMirrors(Cluster& target, std::optional<uint64_t> source_id,
                                             const std::optional<std::string>& keyspace) {
  CO_ASSIGN_OR_RETURN(const v1::Jobs jobs, co_await target.GetJobs());
  CO_ASSIGN_OR_RETURN(const std::vector<Fenced> fenced, co_await ListFenced(target));
  // A promoted mirror counts only if it has fences left, or if there is no other.
  std::set<std::string> names, promoted, sources;
  for (const v1::Mirror& mirror : jobs.mirrors()) {
    (mirror.is_promoted() ? promoted : names).insert(mirror.name());
  }
  for (const Fenced& one : fenced) {
    if (IsOfMirror(one.fence.phase())) names.insert(one.fence.backup_id());
  }
  const auto source_of = [](const std::string& name) { return name.substr(0, name.find('-')); };
  const auto is_other = [&](const std::string& name) {
    return (source_id && source_of(name) != std::to_string(*source_id)) ||
           (keyspace && name != source_of(name) + "-" + *keyspace);
  };
  std::erase_if(names, is_other);
  std::erase_if(promoted, is_other);
  if (names.empty()) names = promoted;
  for (const std::string& name : names) sources.insert(source_of(name));
  if (sources.size() == 1) co_return std::vector(names.begin(), names.end());
  if (sources.empty()) {
    co_return absl::NotFoundError(fmt::format("there is no {}mirror to cluster {}",
                                              source_id || keyspace ? "such " : "", target.id()));
  }
  co_return absl::FailedPreconditionError(
      fmt::format("the target has mirrors from the clusters {}; choose one with --source",
                  fmt::join(sources, " and ")));
}

TaskOr<v1::Mirror> Promote(Cluster& target, const std::string& name) {
  CO_ASSIGN_OR_RETURN(const v1::Mirror before, co_await LoadMirror(target, name));
  CO_ASSIGN_OR_RETURN(const bool is_closed, co_await IsClosedSource(target, name));
  if (is_closed && (before.name().empty() || before.is_promoted())) {
    co_return absl::FailedPreconditionError(
        fmt::format("cluster {} was replaced by cluster {}, and lacks its commits; {}", target.id(),
                    toolkit::PartnerText(name), kRemedyOfReplaced));
  }
  CO_RETURN_IF_ERROR(co_await AwaitRights(target));
  v1::JobsChange change;
  change.set_promote_mirror(name);
  CO_RETURN_IF_ERROR(co_await target.ChangeJobs(change));
  CO_ASSIGN_OR_RETURN(const auto kept, co_await LiftStandby(target, name, /*lifts_all=*/false));
  // As a success, this would hide from a script that the mirror before it has copied nothing.
  if (before.is_promoted() && !kept.has_value()) {
    co_return absl::AlreadyExistsError(fmt::format(
        "cluster {} was promoted before, and takes writes; it has no commits of cluster {} after "
        "{}",
        target.id(), toolkit::PartnerText(name), toolkit::TimestampText(before.position())));
  }
  if (kept.value_or(0) == 0) co_return co_await LoadMirror(target, name);
  co_return absl::FailedPreconditionError(fmt::format(
      "the keys that were completely copied take writes now. But {} had only a part of their keys, "
      "and stay closed: delete their keyspace, or open them as they are with `flotilla mirror "
      "--forget`",
      toolkit::Counted(*kept, "region")));
}

StatusTask ForgetInTarget(Cluster& target, const std::string& name) {
  CO_ASSIGN_OR_RETURN(const bool is_closed, co_await IsClosedSource(target, name));
  if (is_closed) CO_RETURN_IF_ERROR(co_await TakeBack(target, name));
  v1::JobsChange change;
  change.set_delete_mirror(name);
  const absl::Status deleted = co_await target.ChangeJobs(change);
  if (!absl::IsNotFound(deleted)) CO_RETURN_IF_ERROR(deleted);
  CO_ASSIGN_OR_RETURN(const auto kept, co_await LiftStandby(target, name, /*lifts_all=*/true));
  if (deleted.ok() || kept.has_value()) co_return absl::OkStatus();
  co_return absl::NotFoundError(fmt::format("cluster {} has no mirror from cluster {}", target.id(),
                                            toolkit::PartnerText(name)));
}

StatusTask ForgetInSource(Cluster& source, uint64_t target_id, const Scope& scope) {
  return source.DeleteBarrier(BarrierOfMirror(target_id, scope));
}

}  // namespace flotilla::backup
