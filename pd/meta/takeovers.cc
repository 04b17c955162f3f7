#include "pd/meta/takeovers.h"

#include <algorithm>
#include <utility>

namespace flotilla::pd {
namespace {

using backup::v1::Takeover;

Takeover KeysOfMirror(const std::string& name) {
  Takeover keys;
  const size_t dash = name.find('-');
  if (dash != std::string::npos) keys.set_keyspace(name.substr(dash + 1));
  return keys;
}

void AddTakeover(backup::v1::Jobs& jobs, Takeover added, uint64_t timestamp) {
  auto& all = *jobs.mutable_takeovers();
  const auto same = std::find_if(all.begin(), all.end(), [&added](const Takeover& one) {
    return one.has_keyspace() == added.has_keyspace() && one.keyspace() == added.keyspace();
  });
  if (same != all.end()) {
    timestamp = std::max(timestamp, same->timestamp());
    all.erase(same);
  }
  added.set_timestamp(timestamp);
  *all.Add() = std::move(added);
  if (all.size() <= kMaxTakeovers) return;
  const auto oldest = all.begin() + (all[0].has_keyspace() ? 0 : 1);
  const uint64_t widened = oldest->timestamp();
  all.erase(oldest);
  AddTakeover(jobs, Takeover(), widened);
}

}  // namespace

bool MayTakeOver(const backup::v1::JobsChange& change) {
  return change.has_record_takeover() || change.has_promote_mirror() || change.has_delete_mirror();
}

void RecordTakeover(backup::v1::Jobs& jobs, const backup::v1::JobsChange& change) {
  if (change.timestamp() == 0) return;
  if (change.has_record_takeover()) {
    return AddTakeover(jobs, change.record_takeover(), change.timestamp());
  }
  const std::string& name =
      change.has_promote_mirror() ? change.promote_mirror() : change.delete_mirror();
  const auto ends = [&name](const auto& one) { return one.name() == name && !one.is_promoted(); };
  if (std::ranges::any_of(jobs.mirrors(), ends)) {
    AddTakeover(jobs, KeysOfMirror(name), change.timestamp());
  }
}

void DescribeTakeovers(const backup::v1::Jobs& jobs, const std::optional<std::string>& name,
                       keyspace::v1::GetSuccessionResponse& response) {
  const auto concerns = [&name](const Takeover& keys) {
    return !keys.has_keyspace() || !name.has_value() || keys.keyspace() == *name;
  };
  for (const Takeover& takeover : jobs.takeovers()) {
    if (!concerns(takeover)) continue;
    response.set_taken_over_at(std::max(response.taken_over_at(), takeover.timestamp()));
  }
  response.set_is_standby(std::ranges::any_of(jobs.mirrors(), [&](const auto& mirror) {
    return !mirror.is_promoted() && concerns(KeysOfMirror(mirror.name()));
  }));
}

}  // namespace flotilla::pd
