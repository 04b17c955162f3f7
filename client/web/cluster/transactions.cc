#include "client/web/cluster/transactions.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <iterator>
#include <limits>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "client/toolkit/gc_notes.h"
#include "client/toolkit/tidb_keys.h"
#include "common/base/bytes.h"
#include "common/pdclient/waiter.h"

namespace flotilla::web {
namespace {

using client::LockRecord;
using client::Timestamp;

constexpr size_t kConcurrentScans = 8;
constexpr env::Duration kLongestSurvey = std::chrono::seconds(3);
constexpr size_t kMaxFailures = 50;
constexpr int kMaxBarriers = 100;

std::string ShownKey(const std::string& key) { return toolkit::ShortenKey(toolkit::KeyText(key)); }

toolkit::Json TransactionToJson(const std::vector<const LockRecord*>& locks, Timestamp now) {
  const LockRecord& first = *locks.front();
  toolkit::Json json{{"start_ts", std::to_string(first.start_ts)},
                     {"age_ms", toolkit::AgeMillis(first.start_ts, now)},
                     {"locks", locks.size()},
                     {"primary", ShownKey(first.primary)}};
  // Only the TTL of the primary key is renewed.
  for (const LockRecord* lock : locks) {
    if (lock->key != lock->primary) continue;
    json["expires_in_ms"] = lock->ttl.count() - toolkit::AgeMillis(lock->start_ts, now);
  }
  return json;
}

// Null if it is not set.
toolkit::Json PointToJson(Timestamp point, Timestamp now) {
  if (client::UnixTimeOf(point).count() == 0) return {};
  return {{"ts", std::to_string(point)}, {"age_ms", toolkit::AgeMillis(point, now)}};
}

toolkit::Json BarriersToJson(const gc::v1::GetStatusResponse& status) {
  toolkit::Json list = toolkit::Json::array();
  for (int i = 0; i < std::min(status.barriers_size(), kMaxBarriers); ++i) {
    const pdpb::GCBarrierInfo& barrier = status.barriers(i);
    toolkit::Json json{{"id", ShownKey(barrier.barrier_id())},
                       {"caller", toolkit::BarrierCaller(status, barrier)},
                       {"ts", std::to_string(barrier.barrier_ts())},
                       {"age_ms", toolkit::AgeMillis(barrier.barrier_ts(), status.now())}};
    if (barrier.ttl_seconds() != std::numeric_limits<int64_t>::max()) {
      json["ttl_seconds"] = barrier.ttl_seconds();
    }
    list.push_back(std::move(json));
  }
  return list;
}

}  // namespace

LockSurvey SurveyLocks(const std::vector<std::string>& borders, const LockScanner& scan,
                       const env::Clock& clock) {
  const auto keys_of = [&borders](size_t region) {
    return KeyRange{region == 0 ? "" : borders[region - 1],
                    region == borders.size() ? "" : borders[region]};
  };
  const env::Instant end = clock.Now() + kLongestSurvey;
  LockSurvey survey;
  // Scans that are still running when the survey is cut end by themselves.
  std::deque<pdclient::Waiter<std::vector<LockRecord>>> scans;
  for (size_t region = 0; region <= borders.size(); ++region) {
    const bool is_late = clock.Now() >= end;
    if ((is_late && scans.empty()) || survey.failures.size() == kMaxFailures) {
      survey.cut_at = keys_of(region).start;
      break;
    }
    while (!is_late && scans.size() < kConcurrentScans && region + scans.size() <= borders.size()) {
      const KeyRange keys = keys_of(region + scans.size());
      scan(keys, LockSurvey::kMaxLocks + 1 - survey.locks.size(), scans.emplace_back().callback());
    }
    absl::StatusOr<std::vector<LockRecord>> locks = scans.front().Wait();
    scans.pop_front();
    if (!locks.ok()) {
      survey.failures.push_back({keys_of(region), std::string(FromAbsl(locks.status().message()))});
      continue;
    }
    std::move(locks->begin(), locks->end(), std::back_inserter(survey.locks));
    if (survey.locks.size() > LockSurvey::kMaxLocks) {
      survey.cut_at = survey.locks[LockSurvey::kMaxLocks].key;
      survey.locks.resize(LockSurvey::kMaxLocks);
      break;
    }
  }
  return survey;
}

toolkit::Json LocksToJson(const LockSurvey& survey, Timestamp now) {
  toolkit::Json json{{"now_ms", client::UnixTimeOf(now).count()},
                     {"locks", toolkit::Json::array()},
                     {"transactions", toolkit::Json::array()},
                     {"failures", toolkit::Json::array()}};
  std::map<Timestamp, std::vector<const LockRecord*>> by_transaction;
  for (const LockRecord& lock : survey.locks) {
    by_transaction[lock.start_ts].push_back(&lock);
    json["locks"].push_back({{"key", ShownKey(lock.key)},
                             {"start_ts", std::to_string(lock.start_ts)},
                             {"age_ms", toolkit::AgeMillis(lock.start_ts, now)},
                             {"kind", toolkit::WriteKindName(lock.kind)},
                             {"primary", ShownKey(lock.primary)}});
  }
  for (const auto& [start_ts, locks] : by_transaction) {
    json["transactions"].push_back(TransactionToJson(locks, now));
  }
  for (const auto& [keys, error] : survey.failures) {
    json["failures"].push_back(
        {{"from", ShownKey(keys.start)}, {"to", ShownKey(keys.end)}, {"error", error}});
  }
  if (survey.cut_at.has_value()) json["cut_at"] = ShownKey(*survey.cut_at);
  return json;
}

toolkit::Json GcToJson(const gc::v1::GetStatusResponse& status, const toolkit::KeySpaces& spaces) {
  toolkit::Json unresolved = toolkit::Json::array();
  for (const gc::v1::Range& keys : status.unresolved()) {
    for (const auto& range : spaces.RangesIn({keys.start_key(), keys.end_key()}, kMaxFailures)) {
      if (range.is_transactional) unresolved.push_back(range.ToText());
    }
  }
  toolkit::Json collecting = toolkit::Json::array();
  for (const gc::v1::GetStatusResponse::Store& store : status.collecting()) {
    collecting.push_back({{"store", store.id()}, {"regions", store.regions_waiting()}});
  }
  toolkit::Json notes = toolkit::Json::array();
  for (const toolkit::GcNote& note : toolkit::FindGcNotes(status)) {
    notes.push_back({{"text", note.text}, {"needs_attention", note.needs_attention}});
  }
  return {{"automatic", status.automatic()},
          {"yields", status.application().yields_for_ms() != 0 || status.tidb_since_ms() != 0},
          {"notes", std::move(notes)},
          {"has_txn_data", status.has_txn_data()},
          {"retention_ms", status.retention_ms()},
          {"lag_ms", status.lag_ms()},
          {"txn_safe_point", PointToJson(status.txn_safe_point(), status.now())},
          {"gc_safe_point", PointToJson(status.gc_safe_point(), status.now())},
          {"collected_point", PointToJson(status.collected_point(), status.now())},
          {"barriers", BarriersToJson(status)},
          {"barrier_count", status.barriers_size()},
          {"unresolved", std::move(unresolved)},
          {"unresolved_count", status.unresolved_count()},
          {"collecting", std::move(collecting)}};
}

}  // namespace flotilla::web
