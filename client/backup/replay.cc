#include "client/backup/replay.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "client/backup/changed_keys.h"
#include "client/backup/choice.h"
#include "client/backup/cluster_feed.h"
#include "client/toolkit/time_text.h"
#include "common/base/bytes.h"
#include "common/base/history_keyspace.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "flotilla/client/prefix_range.h"

namespace flotilla::backup {
namespace {

using feed::v1::Event;
using toolkit::TimestampText;

// The parts of `base`, which may be null. A restore takes plain keys for those of API V1 if a part
// with rows overlaps the keys of keyspaces, so the empty parts are cut at those.
std::vector<v1::Part> PartsToFill(const v1::KeySet& set, const v1::KeySet* base) {
  std::vector<v1::Part> wholes(1);
  if (base != nullptr) wholes.assign(base->parts().begin(), base->parts().end());
  std::vector<v1::Part> parts;
  for (v1::Part& part : wholes) {
    for (const char* const cut : {"r", "s", "x", "y"}) {
      if (!set.keyspace().empty() || part.sums().rows() > 0 || part.start() == cut ||
          !KeyRange{part.start(), part.end()}.Contains(cut)) {
        continue;
      }
      parts.emplace_back(part).set_end(cut);
      part.set_start(cut);
    }
    parts.push_back(std::move(part));
  }
  return parts;
}

class Replayer {
 public:
  // It takes the base of `chosen`.
  Replayer(const Archive& archive, ChosenLog& chosen, RestoreOptions options,
           std::unique_ptr<ChangedKeys> keys)
      : archive_(archive),
        base_(std::move(chosen.base)),
        timestamp_(chosen.until),
        has_raw_history_(chosen.log.last.has_raw_history()),
        options_(std::move(options)),
        keys_(std::move(keys)) {}

  const Manifest& base() const { return base_; }
  // After Plan. They are as in Original.
  const std::vector<std::string>& defects() const { return defects_; }

  // From the newest segment back.
  absl::Status Add(Segment& segment) {
    const v1::Gap& unlisted = segment.body.unlisted();
    const bool is_exact = segment.header.has_last_keyspace_number();
    const v1::Gap& missed = is_exact ? segment.body.missed() : unlisted;
    if (missed.first() <= timestamp_ && timestamp_ < missed.last()) {
      missed_ = missed;
      lacks_keyspace_ = is_exact;
    }
    NoteRights(segment.body.settings().rights());
    for (v1::SegmentBody::Changes& changes : *segment.body.mutable_sets()) {
      if (!IsChosen(changes.set())) continue;
      Replayed& replayed = Find(changes.set());
      if (replayed.gone_by == 0) replayed.gone_by = std::max(later_gone_by_, unlisted.last());
      replayed.resolved = std::max(replayed.resolved, changes.resolved());
      replayed.segment = segment.header.number();
      replayed.is_interrupted |= replayed.absent_at != 0;
      for (Event& event : *changes.mutable_events()) RETURN_IF_ERROR(Add(replayed, event));
    }
    for (auto& [id, replayed] : sets_) {
      if (replayed.segment == segment.header.number()) continue;
      replayed.absent_at = std::max(replayed.absent_at, segment.header.resolved());
    }
    // A log without `gaps_since` has also dropped keyspaces that were only disabled.
    later_gone_by_ = segment.header.gaps_since() == 0
                         ? UINT64_MAX
                         : std::max(segment.header.resolved(), unlisted.last());
    return absl::OkStatus();
  }

  // After all segments.
  absl::StatusOr<Manifest> Plan() {
    for (const v1::KeySet& set : base_.contents.sets()) {
      if (!IsChosen(set)) continue;
      Replayed& replayed = Find(set);
      replayed.base = &set;
      if (replayed.gone_by == 0) replayed.gone_by = later_gone_by_;
    }
    Manifest manifest = PlanWithoutSets();
    std::vector<Replayed*> by_age;
    by_age.reserve(sets_.size());
    for (auto& [id, replayed] : sets_) by_age.push_back(&replayed);
    std::ranges::stable_sort(
        by_age, {}, [](const Replayed* one) { return KeyspaceNumber(one->set.keyspace_id()); });
    // A name may have been used again, and then the older keyspace has it until its deletion.
    std::map<std::string, uint32_t> owners;
    std::map<std::string, uint32_t> deleted;
    // The keyspaces whose raw keys neither the log nor the backup has.
    std::set<std::string> unlogged;
    for (Replayed* const replayed : by_age) {
      const v1::KeySet& set = replayed->set;
      const auto owner = owners.find(set.keyspace());
      if (owner != owners.end() && owner->second != set.keyspace_id()) continue;
      if (deleted.contains(set.keyspace()) &&
          IsLaterKeyspace(*replayed, deleted.at(set.keyspace())))
        continue;
      if (WasDeleted(*replayed)) deleted[set.keyspace()] = set.keyspace_id();
      const auto [is_restored, remark] = Judge(*replayed);
      if (!remark.empty()) manifest.contents.add_left_out(remark);
      if (!remark.empty() && !WasDeleted(*replayed)) defects_.push_back(remark);
      if (!is_restored) continue;
      owners[set.keyspace()] = set.keyspace_id();
      v1::KeySet& restored = *manifest.contents.add_sets() = set;
      restored.set_is_disabled(WasDisabled(set));
      RETURN_IF_ERROR(AddParts(*replayed, restored));
      if (LacksRawKeys(set)) unlogged.insert(set.keyspace());
    }
    if (!unlogged.empty()) {
      defects_.push_back(fmt::format(
          "the raw keys of these keyspaces have no history, and backup {} has none of them: {}",
          base_.summary.id(), fmt::join(unlogged, ", ")));
      manifest.contents.add_left_out(defects_.back());
    }
    NoteMissed(manifest);
    return manifest;
  }

  absl::StatusOr<PartRows> Read(const v1::KeySet& set, const v1::Part& part) const {
    const Replayed& replayed = sets_.at(IdOf(set));
    const KeyRange range{part.start(), part.end()};
    PartRows result;
    if (replayed.base != nullptr) {
      const auto& parts = replayed.base->parts();
      const auto base =
          std::prev(std::ranges::upper_bound(parts, range.start, {}, &v1::Part::start));
      ASSIGN_OR_RETURN(result, archive_.ReadPart(*replayed.base, *base));
      result.frame.clear();
    }
    std::erase_if(result.rows, [&](const Row& row) {
      const auto next = replayed.deleted.upper_bound(row.key);
      if (next == replayed.deleted.begin()) return !range.Contains(row.key);
      const std::string& end = std::prev(next)->second;
      return !range.Contains(row.key) || end.empty() || row.key < end;
    });
    std::string& bytes = result.files.emplace_back();
    RETURN_IF_ERROR(keys_->Visit(replayed.number, range, [&](const Row& row) {
      PutRow(bytes, row);
      return true;
    }));
    ASSIGN_OR_RETURN(const std::vector<Row> changes, DecodeRows(bytes));
    result.rows = Overlay(result.rows, changes, range);
    return result;
  }

 private:
  struct Replayed {
    v1::KeySet set;
    int number = 0;
    const v1::KeySet* base = nullptr;
    uint64_t resolved = 0;
    // The number of the oldest segment that has the set, and the reach of the newest one that lacks
    // it although a later one has it. A stored log may lack a keyspace while it was disabled.
    uint64_t segment = 0;
    uint64_t absent_at = 0;
    bool is_interrupted = false;
    // Up to the timestamp.
    bool has_changes = false;
    // If the log ends for the set, its keyspace was deleted by this timestamp at the latest.
    uint64_t gone_by = 0;
    std::vector<std::pair<KeyRange, uint64_t>> deletions = {};
    // The same without overlaps, from start to end.
    std::map<std::string, std::string, std::less<>> deleted = {};
  };

  bool IsChosen(const v1::KeySet& set) const {
    return options_.keyspace.value_or(set.keyspace()) == set.keyspace();
  }

  Manifest PlanWithoutSets() {
    Manifest manifest{base_.summary, {}};
    manifest.summary.set_timestamp(timestamp_);
    if (base_.contents.has_settings())
      *manifest.contents.mutable_settings() = base_.contents.settings();
    if (rights_.head().version() > base_.contents.settings().rights().head().version()) {
      *manifest.contents.mutable_settings()->mutable_rights() = rights_;
      manifest.contents.mutable_settings()->clear_rights_are_withheld();
    }
    for (const std::string& text : base_.contents.left_out()) {
      if (!options_.keyspace.has_value())
        manifest.contents.add_left_out("the backup lacks " + text);
    }
    for (const std::string& text : UsableKeyspacesLeftOut(base_.contents)) {
      if (!options_.keyspace.has_value()) defects_.push_back("the backup lacks " + text);
    }
    return manifest;
  }

  void NoteMissed(Manifest& manifest) {
    const auto is_backed_up = [](const auto& entry) { return entry.second.base != nullptr; };
    if (missed_.last() == 0 || (options_.keyspace && std::ranges::any_of(sets_, is_backed_up)))
      return;
    const std::string remark = fmt::format(
        "the log was interrupted from {} to {}, and lacks {} keyspace that was both created and "
        "deleted then",
        TimestampText(missed_.first()), TimestampText(missed_.last()),
        lacks_keyspace_ ? "a" : "any");
    manifest.contents.add_left_out(remark);
    if (lacks_keyspace_) defects_.push_back(remark);
  }

  void NoteRights(const auth::v1::State& rights) {
    // A version is the time of its change, in milliseconds.
    const uint64_t version = rights.head().version();
    const auto time_ms = static_cast<uint64_t>(client::UnixTimeOf(timestamp_).count());
    if (version > rights_.head().version() && version <= time_ms) rights_ = rights;
  }

  // The log has the keyspace's latest state with its transactional keys, but may lack the raw ones.
  bool WasDisabled(v1::KeySet set) const {
    set.set_transactional(true);
    const auto logged = sets_.find(IdOf(set));
    return (logged == sets_.end() ? set : logged->second.set).is_disabled();
  }

  // Its keyspace did not exist at the timestamp, so nothing is missing without it.
  bool WasDeleted(const Replayed& replayed) const {
    return HasFeed(replayed.set, has_raw_history_) && replayed.resolved < timestamp_ &&
           replayed.gone_by <= timestamp_;
  }

  // The log does not know when a keyspace was created. One that has the name of a deleted one and
  // no change up to the timestamp may be younger, so to restore it would only delete its keys.
  bool IsLaterKeyspace(const Replayed& replayed, uint32_t deleted_id) const {
    const uint32_t id = replayed.set.keyspace_id();
    return id != deleted_id && std::ranges::none_of(sets_, [id](const auto& entry) {
             const Replayed& one = entry.second;
             return one.set.keyspace_id() == id && (one.base != nullptr || one.has_changes);
           });
  }

  bool LacksRawKeys(v1::KeySet set) const {
    set.set_transactional(false);
    if (set.keyspace().empty() || HasFeed(set, has_raw_history_)) return false;
    const auto raw = sets_.find(IdOf(set));
    return raw == sets_.end() || raw->second.base == nullptr ||
           SumsOf(*raw->second.base).rows() == 0;
  }

  Replayed& Find(const v1::KeySet& set) {
    const auto [found, is_new] = sets_.try_emplace(IdOf(set));
    if (is_new) {
      found->second = {set, static_cast<int>(sets_.size())};
      found->second.set.clear_parts();
    }
    return found->second;
  }

  absl::Status Add(Replayed& replayed, Event& event) {
    if (event.timestamp() > timestamp_) return absl::OkStatus();
    replayed.has_changes = true;
    if (event.kind() == Event::GAP) {
      const client::PrefixRange chosen(options_.prefix);
      const KeyRange keys{event.key(), event.end_key()};
      const bool is_chosen =
          ArcBytesOf(replayed.set) > 0 || keys.Overlaps({chosen.start, chosen.end});
      if (event.until() <= timestamp_ || !is_chosen) return absl::OkStatus();
      return absl::OutOfRangeError(fmt::format(
          "a range of the {} was deleted or restored at {}, before the log had read it beyond {}; "
          "the last time before that is --at {}",
          NameOf(replayed.set), TimestampText(event.until()), TimestampText(event.timestamp()),
          event.timestamp() - 1));
    }
    if (event.timestamp() <= base_.summary.timestamp()) return absl::OkStatus();
    if (event.kind() == Event::PUT || event.kind() == Event::DELETE) {
      return keys_->Add(replayed.number, event);
    }
    if (event.kind() != Event::DELETE_RANGE) {
      return absl::FailedPreconditionError(
          fmt::format("the log has a change of kind {}, which needs a later release",
                      static_cast<int>(event.kind())));
    }
    replayed.deletions.emplace_back(KeyRange{event.key(), event.end_key()}, event.timestamp());
    return absl::OkStatus();
  }

  // Whether the set is restored, and what the user must know of it.
  std::pair<bool, std::string> Judge(const Replayed& replayed) const {
    const v1::KeySet& set = replayed.set;
    if (!HasFeed(set, has_raw_history_)) {
      if (replayed.base == nullptr || SumsOf(*replayed.base).rows() == 0) return {false, ""};
      return {
          !options_.replaces,
          fmt::format("the {} have no history, so they {}", NameOf(set),
                      options_.replaces ? "stay as they are"
                                        : "are as of " + TimestampText(base_.summary.timestamp()))};
    }
    if (replayed.resolved < timestamp_) {
      return {false,
              fmt::format("the {} were deleted{}; the log has them until {}", NameOf(set),
                          WasDeleted(replayed) ? "" : " or disabled, perhaps only after that time",
                          TimestampText(std::max(replayed.resolved, base_.summary.timestamp())))};
    }
    if (replayed.is_interrupted ||
        (replayed.base != nullptr && replayed.absent_at >= base_.summary.finished())) {
      return {false, fmt::format("the {} were disabled after backup {}, and the log may lack "
                                 "changes from then",
                                 NameOf(set), base_.summary.id())};
    }
    if (replayed.base == nullptr &&
        KeyspaceNumber(set.keyspace_id()) <= base_.contents.last_keyspace_number()) {
      return {false, fmt::format("the {} are not in backup {}", NameOf(set), base_.summary.id())};
    }
    return {true, ""};
  }

  absl::Status ApplyDeletions(Replayed& replayed) const {
    std::ranges::sort(replayed.deletions, {}, [](const auto& one) { return one.first.start; });
    std::string* end = nullptr;
    for (const auto& [range, timestamp] : replayed.deletions) {
      RETURN_IF_ERROR(keys_->Drop(replayed.number, range, timestamp));
      if (end == nullptr || (!end->empty() && *end < range.start)) {
        end = &(replayed.deleted[range.start] = range.end);
      } else if (!end->empty()) {
        *end = range.end.empty() ? "" : std::max(*end, range.end);
      }
    }
    return absl::OkStatus();
  }

  // The backup's parts, cut where they have many changes. Their sums are upper bounds.
  absl::Status AddParts(Replayed& replayed, v1::KeySet& set) const {
    constexpr uint64_t kChangedBytesOfPart = 8 * kMiB;
    RETURN_IF_ERROR(ApplyDeletions(replayed));
    for (const v1::Part& base : PartsToFill(replayed.set, replayed.base)) {
      v1::Part* part = &(*set.add_parts() = base);
      uint64_t bytes = 0;
      RETURN_IF_ERROR(
          keys_->Visit(replayed.number, {base.start(), base.end()}, [&](const Row& row) {
            if (bytes >= kChangedBytesOfPart) {
              part->set_end(std::string(row.key));
              part = set.add_parts();
              part->set_start(std::string(row.key));
              part->set_end(base.end());
              bytes = 0;
            }
            bytes += sizeof(Row) + row.key.size() + row.value.size();
            AddRow(*part->mutable_sums(), row, 0);
            part->set_largest_row_bytes(
                std::max(part->largest_row_bytes(), row.key.size() + row.value.size()));
            return true;
          }));
    }
    return absl::OkStatus();
  }

  const Archive& archive_;
  const Manifest base_;
  const uint64_t timestamp_;
  const bool has_raw_history_;
  const RestoreOptions options_;
  const std::unique_ptr<ChangedKeys> keys_;
  // It is set if the timestamp lies within it. A stored log may not tell whether a keyspace existed
  // only then.
  v1::Gap missed_;
  bool lacks_keyspace_ = false;
  // The log's last ones up to the timestamp.
  auth::v1::State rights_;
  // As `gone_by`, for the sets that the last added segment lacks.
  uint64_t later_gone_by_ = UINT64_MAX;
  std::vector<std::string> defects_;
  // By IdOf.
  std::map<std::string, Replayed> sets_;
};

// `before` is as for FindBase, and `segments` may be null.
TaskOr<Original> ReplayFrom(Runtime& runtime, const Archive& archive, uint64_t timestamp,
                            RestoreOptions options, std::string before,
                            std::atomic<uint64_t>* segments) {
  std::vector<UnreadableLog> unreadable;
  CO_ASSIGN_OR_RETURN(ChosenLog chosen, co_await runtime.Offload([&] {
    return ChooseLog(archive, timestamp, options, before, unreadable);
  }));
  for (const UnreadableLog& log : unreadable) {
    runtime.Notify(fmt::format("{}; that log is not used", FromAbsl(log.damage.message())));
  }
  timestamp = chosen.until;
  options.cluster_id = chosen.log.last.cluster_id();
  if (chosen.only.has_value()) options.keyspace = chosen.only;
  CO_ASSIGN_OR_RETURN(std::unique_ptr<ChangedKeys> keys, ChangedKeys::Open());
  const uint64_t from = chosen.base.summary.timestamp();
  const auto replayer = std::make_shared<Replayer>(archive, chosen, options, std::move(keys));
  const std::function<absl::Status(Segment&)> add = [&](Segment& segment) {
    if (segments != nullptr) ++*segments;
    return replayer->Add(segment);
  };
  CO_RETURN_IF_ERROR(co_await VisitSegments(runtime, archive, chosen.log, from, timestamp, add));
  CO_ASSIGN_OR_RETURN(Manifest manifest,
                      co_await runtime.Offload([&] { return replayer->Plan(); }));
  if (const auto& remarks = manifest.contents.left_out(); manifest.contents.sets().empty()) {
    co_return absl::NotFoundError(fmt::format(
        "{} has no such keys as of {}{}{}", chosen.log.last.log(), TimestampText(timestamp),
        remarks.empty() ? "" : ": ", fmt::join(remarks, "; ")));
  }
  if (chosen.only.has_value()) manifest.contents.set_only(*chosen.only);
  Original original;
  original.manifest = std::move(manifest);
  original.defects = replayer->defects();
  original.id = fmt::format("--at {}", timestamp);
  original.check_files = [&archive, replayer] { return archive.CheckFiles(replayer->base()); };
  original.read_part = std::bind_front(&Replayer::Read, replayer);
  original.from_older_backup = [&runtime, &archive, timestamp, options, replayer] {
    return ReplayFrom(runtime, archive, timestamp, options, replayer->base().summary.id(), nullptr);
  };
  co_return std::move(original);
}

}  // namespace

TaskOr<Original> Replay(Runtime& runtime, const Archive& archive, uint64_t timestamp,
                        const RestoreOptions& options, std::atomic<uint64_t>& segments) {
  return ReplayFrom(runtime, archive, timestamp, options, /*before=*/"", &segments);
}

}  // namespace flotilla::backup
