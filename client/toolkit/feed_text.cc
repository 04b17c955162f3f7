#include "client/toolkit/feed_text.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/toolkit/table.h"
#include "client/toolkit/time_text.h"
#include "common/base/feed_name.h"
#include "common/base/printable.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::toolkit {
namespace {

using feed::v1::Event;

Json ScheduleToJson(const backup::v1::ScheduleState& state,
                    const backup::v1::GetJobsResponse::Plan& plan) {
  const backup::v1::Schedule& schedule = state.schedule();
  Json json{{"name", schedule.name()},
            {"location", schedule.location()},
            {"keyspace", schedule.has_keyspace() ? Json(schedule.keyspace()) : Json()},
            {"every_ms", schedule.every_ms()},
            {"keep", schedule.keep()},
            {"keep_for_ms", schedule.keep_for_ms() == 0 ? Json() : Json(schedule.keep_for_ms())},
            {"full_every", schedule.full_every()},
            {"log", schedule.has_log()},
            {"log_error", plan.has_failing_log() ? Json(state.last_log_failure().error()) : Json()},
            {"encrypted", !schedule.key_file().empty()},
            {"due_ms", plan.due_ms()},
            {"late", plan.is_late()},
            {"succeeded_ms", state.succeeded_ms() == 0 ? Json() : Json(state.succeeded_ms())},
            {"last_run", Json()}};
  if (!state.has_last_run()) return json;
  const backup::v1::Run& run = state.last_run();
  json["last_run"] = {{"started_ms", run.started_ms()},
                      {"ended_ms", run.ended_ms()},
                      {"member", run.member()},
                      {"error", run.error()}};
  return json;
}

// The cluster to which the feed mirrors, with the keyspace if it has only one. Empty: it is no
// mirror.
std::string TargetOf(const backup::v1::GetJobsResponse::Feed& feed) {
  if (!feed.name().starts_with(kMirrorFeedPrefix)) return "";
  const std::string target = feed.name().substr(kMirrorFeedPrefix.size());
  return !target.empty() && absl::ascii_isdigit(target[0]) ? target : "";
}

int64_t LagMs(const backup::v1::GetJobsResponse& status, const backup::v1::Mirror& mirror) {
  return std::max<int64_t>(status.now_ms() - client::UnixTimeOf(mirror.position()).count(), 0);
}

// The member that AddBytes would add. A document for each event would cost more than reading it.
void AppendBytes(std::string& json, const char* name, const std::string& bytes, ByteForm form) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (form == ByteForm::kHex || !IsUtf8(bytes)) {
    absl::StrAppend(&json, ",\"", name, R"(_hex":")", ToText(bytes, ByteForm::kHex), "\"");
  } else if (std::ranges::all_of(bytes, is_plain)) {
    absl::StrAppend(&json, ",\"", name, R"(":")", bytes, "\"");
  } else {
    absl::StrAppend(&json, ",\"", name, "\":", Json(bytes).dump());
  }
}

}  // namespace

const char* EventType(const Event& event) {
  constexpr const char* kTypes[] = {"put", "delete", "delete_range", "gap", "current"};
  static_assert(std::size(kTypes) == Event::Kind_ARRAYSIZE);
  return Event::Kind_IsValid(event.kind()) ? kTypes[event.kind()] : "unknown";
}

std::string EventToJson(const Event& event, ByteForm form) {
  constexpr size_t kOtherBytes = 128;
  std::string json;
  json.reserve(2 * (event.key().size() + event.value().size()) + kOtherBytes);
  absl::StrAppend(&json, R"({"type":")", EventType(event), "\"");
  if (event.kind() == Event::DELETE_RANGE || event.kind() == Event::GAP) {
    AppendBytes(json, "start", event.key(), form);
    if (!event.end_key().empty()) AppendBytes(json, "end", event.end_key(), form);
  } else {
    AppendBytes(json, "key", event.key(), form);
    if (event.kind() != Event::DELETE) AppendBytes(json, "value", event.value(), form);
  }
  if (event.has_old_value()) AppendBytes(json, "old_value", event.old_value(), form);
  if (event.expire_at_ms() != 0)
    absl::StrAppend(&json, R"(,"expires_at_ms":)", event.expire_at_ms());
  if (event.timestamp() != 0) absl::StrAppend(&json, R"(,"revision":")", event.timestamp(), "\"");
  if (event.until() != 0) absl::StrAppend(&json, R"(,"until":")", event.until(), "\"");
  json += '}';
  return json;
}

std::string ResolvedToJson(uint64_t timestamp) {
  return fmt::format(R"({{"type":"resolved","revision":"{}"}})", timestamp);
}

Json JobsToJson(const backup::v1::GetJobsResponse& status) {
  const backup::v1::Jobs& jobs = status.jobs();
  Json json{{"now_ms", status.now_ms()},  {"last_backup", Json()},
            {"schedules", Json::array()}, {"feeds", Json::array()},
            {"mirrors", Json::array()},   {"mirrored_to", Json::array()}};
  if (const backup::v1::LastBackup& last = jobs.last_backup(); jobs.has_last_backup()) {
    json["last_backup"] = {{"id", last.id()},
                           {"location", last.location()},
                           {"age_ms", std::max<int64_t>(status.now_ms() - last.time_ms(), 0)},
                           {"everything", last.has_everything()}};
  }
  for (int i = 0; i < std::min(jobs.schedules_size(), status.plans_size()); ++i) {
    json["schedules"].push_back(ScheduleToJson(jobs.schedules(i), status.plans(i)));
  }
  for (const auto& feed : status.feeds()) {
    json["feeds"].push_back({{"name", feed.name()},
                             {"revision", std::to_string(feed.position())},
                             {"lag_ms", feed.lag_ms()},
                             {"expires_in_ms", feed.expires_in_ms()}});
    if (TargetOf(feed).empty()) continue;
    json["mirrored_to"].push_back({{"target", TargetOf(feed)}, {"lag_ms", feed.lag_ms()}});
  }
  for (const backup::v1::Mirror& mirror : jobs.mirrors()) {
    if (mirror.is_promoted()) continue;
    json["mirrors"].push_back({{"source", mirror.name()},
                               {"copying", mirror.is_copying()},
                               {"left_out", LeftOutBy(mirror)},
                               {"lag_ms", LagMs(status, mirror)},
                               {"troubles", std::vector<std::string>(mirror.troubles().begin(),
                                                                     mirror.troubles().end())}});
  }
  return json;
}

std::string LastBackupText(const backup::v1::GetJobsResponse& status) {
  if (!status.jobs().has_last_backup()) return "no backup yet; see `flotilla backup --help`";
  const backup::v1::LastBackup& last = status.jobs().last_backup();
  return fmt::format("last backup {} ago, {}to {}",
                     HumanSeconds(std::max<int64_t>(status.now_ms() - last.time_ms(), 0) / 1000),
                     last.has_everything() ? "" : "of a part of the keys, ",
                     ToText(last.location()));
}

std::string PartnerText(const std::string& name) {
  const size_t dash = name.find('-');
  if (dash == name.npos) return ToText(name);
  const std::string keyspace = name.substr(dash + 1);
  return ToText(fmt::format("{} ({})", name.substr(0, dash),
                            keyspace.empty() ? "plain keys" : "keyspace " + keyspace));
}

std::vector<std::string> LeftKeyspacesOf(const backup::v1::Mirror& mirror) {
  std::vector<std::string> texts;
  // A record without `names_left_out` also lists disabled keyspaces as left behind.
  const char* const state = mirror.names_left_out() ? "archived" : "disabled";
  for (const backup::v1::Mirror::Copy& left : mirror.left()) {
    texts.push_back(fmt::format(
        "keyspace {} was deleted or {} in the source, and {}", ToText(left.set()), state,
        left.position() == 0 ? "is incomplete here"
                             : "stays as of " + TimestampText(left.position())));
  }
  if (mirror.left_size() >= kMaxLeftKeyspaces) {
    texts.push_back(fmt::format(
        "more keyspaces may have been deleted or {} in the source; a mirror records only {}", state,
        kMaxLeftKeyspaces));
  }
  return texts;
}

std::vector<std::string> LeftOutBy(const backup::v1::Mirror& mirror) {
  if (mirror.names_left_out()) return {mirror.left_out().begin(), mirror.left_out().end()};
  return {
      "raw keys without history, disabled keyspaces, users, grants, revocations and quotas: the "
      "mirror has not recorded yet that it copies them"};
}

std::string MirrorsText(const backup::v1::GetJobsResponse& status) {
  std::string text;
  for (const auto& feed : status.feeds()) {
    if (TargetOf(feed).empty()) continue;
    text += fmt::format("mirrored to cluster {}, which is {} behind\n", PartnerText(TargetOf(feed)),
                        HumanSeconds(feed.lag_ms() / 1000));
  }
  for (const backup::v1::Mirror& mirror : status.jobs().mirrors()) {
    if (mirror.is_promoted()) continue;
    text += fmt::format("standby of cluster {}, {} behind{}\n", PartnerText(mirror.name()),
                        HumanSeconds(LagMs(status, mirror) / 1000),
                        mirror.is_copying() ? " and still copying" : "");
    for (const std::string& part : LeftOutBy(mirror))
      text += FormatLine("  not mirrored: {}", part);
  }
  return text;
}

std::vector<std::string> BackupNotes(const backup::v1::GetJobsResponse& status) {
  constexpr int64_t kFarBehindMs = 600'000;
  std::vector<std::string> notes;
  for (int i = 0; i < std::min(status.jobs().schedules_size(), status.plans_size()); ++i) {
    const backup::v1::ScheduleState& state = status.jobs().schedules(i);
    const backup::v1::Run& run = state.last_run();
    if (!run.error().empty()) {
      notes.push_back(fmt::format("the backup of schedule {} has failed on PD member {}: {}",
                                  state.schedule().name(), run.member(), run.error()));
    } else if (status.plans(i).is_late()) {
      notes.push_back(fmt::format("the backup of schedule {} is late", state.schedule().name()));
    }
    if (!status.plans(i).has_failing_log()) continue;
    notes.push_back(fmt::format("the log of schedule {} has failed on PD member {}: {}",
                                state.schedule().name(), state.last_log_failure().member(),
                                state.last_log_failure().error()));
  }
  for (const backup::v1::Mirror& mirror : status.jobs().mirrors()) {
    if (mirror.is_promoted()) continue;
    for (std::string& text : LeftKeyspacesOf(mirror)) notes.push_back(std::move(text));
    if (mirror.is_copying() || LagMs(status, mirror) < kFarBehindMs) continue;
    notes.emplace_back(
        "this standby is far behind: start its mirror, or take over with `flotilla mirror "
        "promote`");
  }
  for (const auto& feed : status.feeds()) {
    if (feed.lag_ms() < kFarBehindMs) continue;
    notes.push_back(
        fmt::format("feed {} is {} behind: start its reader, or end it with `flotilla feed delete`",
                    ToText(feed.name()), HumanSeconds(feed.lag_ms() / 1000)));
  }
  return notes;
}

}  // namespace flotilla::toolkit
