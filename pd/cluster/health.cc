#include "pd/cluster/health.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "common/base/log.h"

namespace flotilla::pd {
namespace {

using liveness::v1::Symptoms;

// An outlier's figure is so many times that of most others.
constexpr uint64_t kOutlierFactor = 4;
// What stands still for so long has failed.
constexpr uint64_t kFailureMs = 3000;
// One server's figures may be so much older than another's.
constexpr uint64_t kFigureAgeMs = 600;
constexpr uint64_t kSlowLinkMs = 75;
constexpr uint64_t kSlowSyncUs = 20'000;
constexpr uint64_t kVerySlowSyncMs = 500;
constexpr char kSlowDisk[] = "slow_disk";

struct Measure {
  const char* cause;
  uint64_t (Symptoms::*own)() const;
  // The figure of the others that it is compared with.
  uint64_t (Symptoms::*usual)() const;
  // Smaller figures do no harm.
  uint64_t least;
  bool is_standstill;
  // Its arguments are the two figures, divided by 1,000.
  const char* text;
};

// The gravest comes first.
constexpr Measure kMeasures[] = {
    {"log_stalled", &Symptoms::log_stall_ms, &Symptoms::recent_stall_ms, 1000, true,
     "has not synced its Raft log for {:.0f} s"},
    {"apply_stalled", &Symptoms::apply_stall_ms, &Symptoms::recent_stall_ms, 2500, true,
     "has not applied its entries for {:.0f} s"},
    {"reads_stalled", &Symptoms::read_stall_ms, &Symptoms::recent_stall_ms, 2500, true,
     "has not read from its disk for {:.0f} s, although reads wait"},
    {"raft_stalled", &Symptoms::raft_stall_ms, &Symptoms::recent_stall_ms, 2500, true,
     "has a Raft thread that has not run for {:.0f} s"},
    {"cut_off", &Symptoms::silent_ms, &Symptoms::silent_ms, kFailureMs, true,
     "has reached none of its peers for {:.0f} s"},
    {"entries_blocked", &Symptoms::blocked_ms, &Symptoms::blocked_ms, kFailureMs, true,
     "has exchanged heartbeats but no entries with its peers for {:.0f} s"},
    {kSlowDisk, &Symptoms::sync_us, &Symptoms::sync_us, kSlowSyncUs, false,
     "takes {:.0f} ms to sync its Raft log, while its peers take {:.1f} ms"},
    {"slow_network", &Symptoms::delay_ms, &Symptoms::delay_ms, kSlowLinkMs, false,
     "has a slow or lossy network: round trips to its peers are {:.1f} s late"},
};

std::optional<uint64_t> MedianOf(const std::map<uint64_t, const Symptoms*>& servers,
                                 uint64_t (Symptoms::*figure)() const) {
  std::vector<uint64_t> figures;
  figures.reserve(servers.size());
  for (const auto& [id, symptoms] : servers) figures.push_back((symptoms->*figure)());
  // A server that does not write has no fast disk to show, and one without partners no fast link.
  if (figure == &Symptoms::sync_us || figure == &Symptoms::delay_ms) std::erase(figures, 0);
  if (figures.empty()) return std::nullopt;
  std::ranges::sort(figures);
  return figures[figures.size() / 2];
}

size_t MinorityOf(size_t servers) { return servers == 0 ? 0 : (servers - 1) / 2; }

bool IsInService(const StoreInfo& store) {
  return !store.IsTombstone() && !store.meta.physically_destroyed();
}

size_t MinorityOf(const StoreMap& stores) {
  size_t count = 0;
  for (const auto& [id, store] : stores) count += IsInService(store);
  return MinorityOf(count);
}

HealthFinding FindingOf(const StoreInfo& store, const Ailment& ailment) {
  HealthFinding finding = ailment.Of(fmt::format("store {}", store.id()), store.meta.address());
  finding.set_store_id(store.meta.id());
  return finding;
}

void MarkFailures(const std::vector<HealthFinding>& findings, StoreMap& stores) {
  for (auto& [id, store] : stores) {
    store.has_failed = false;
    store.broken_links.clear();
  }
  for (const HealthFinding& finding : findings) {
    const auto store = stores.find(StoreId(finding.store_id()));
    if (!finding.is_failure() || store == stores.end()) continue;
    if (const StoreId other(finding.other_store_id()); other != StoreId()) {
      store->second.broken_links.push_back(other);
      stores.at(other).broken_links.push_back(store->first);
    } else {
      store->second.has_failed = true;
    }
  }
}

std::optional<Ailment> AilmentOfLink(const liveness::v1::Link& there,
                                     const liveness::v1::Link& back, uint64_t usual_delay_ms) {
  if (auto broken = FindBrokenLink(there, back, fmt::format("store {}", there.to()))) return broken;
  const uint64_t delay_ms = std::min(there.delay_ms(), back.delay_ms());
  if (delay_ms < kSlowLinkMs || delay_ms / kOutlierFactor < usual_delay_ms) return std::nullopt;
  return Ailment{"link_slow",
                 fmt::format("has a slow or lossy link to store {}: round trips are {} ms late",
                             there.to(), delay_ms),
                 /*is_failure=*/false, /*is_slowness=*/true};
}

}  // namespace

HealthFinding Ailment::Of(const std::string& server, const std::string& address) const {
  HealthFinding finding;
  finding.set_server(server);
  finding.set_cause(cause);
  finding.set_text(fmt::format("{}{}{} {}", server, address.empty() ? "" : " at ", address, text));
  finding.set_is_failure(is_failure);
  return finding;
}

std::map<uint64_t, Ailment> FindOutliers(const std::map<uint64_t, const Symptoms*>& servers) {
  std::map<uint64_t, Ailment> outliers;
  for (const Measure& measure : kMeasures) {
    const std::optional<uint64_t> median = MedianOf(servers, measure.usual);
    if (!median.has_value()) continue;
    const uint64_t usual = *median;
    uint64_t least = measure.least;
    // Idle servers may not have noticed yet that all disks have stopped.
    if (measure.own == &Symptoms::log_stall_ms) {
      least = std::max(least, MedianOf(servers, &Symptoms::unsynced_ms).value_or(0) + kFigureAgeMs);
    }
    for (const auto& [id, symptoms] : servers) {
      const uint64_t own = (symptoms->*measure.own)();
      if (own < least || own / kOutlierFactor < usual) continue;
      if (outliers.size() >= MinorityOf(servers.size())) return outliers;
      const std::string text =
          fmt::format(fmt::runtime(measure.text), static_cast<double>(own) / 1000,
                      static_cast<double>(usual) / 1000);
      outliers.try_emplace(id,
                           Ailment{measure.cause, text, measure.is_standstill && own >= kFailureMs,
                                   !measure.is_standstill});
    }
  }
  return outliers;
}

std::optional<Ailment> FindBrokenLink(const liveness::v1::Link& there,
                                      const liveness::v1::Link& back, const std::string& other) {
  if (std::min(there.silent_ms(), back.silent_ms()) >= kFailureMs) {
    return Ailment{"link_cut", fmt::format("and {} do not reach each other", other), true};
  }
  if (std::min(there.blocked_ms(), back.blocked_ms()) < kFailureMs) return std::nullopt;
  return Ailment{"link_blocked", fmt::format("and {} exchange heartbeats but no entries", other),
                 true};
}

std::optional<Ailment> FindGraveAilment(const Symptoms& symptoms) {
  for (const Measure& measure : kMeasures) {
    const uint64_t stall_ms = (symptoms.*measure.own)();
    // The other measures depend on the server's peers too.
    if (measure.usual != &Symptoms::recent_stall_ms || stall_ms < kFailureMs) continue;
    return Ailment{measure.cause,
                   fmt::format(fmt::runtime(measure.text), static_cast<double>(stall_ms) / 1000),
                   /*is_failure=*/true};
  }
  const uint64_t sync_ms = std::max(symptoms.sync_us() / 1000, symptoms.log_stall_ms());
  if (sync_ms < kVerySlowSyncMs) return std::nullopt;
  return Ailment{kSlowDisk, fmt::format("takes {} ms to sync its Raft log", sync_ms),
                 /*is_failure=*/false, /*is_slowness=*/true};
}

bool SlownessFilter::Counts(const Ailment& ailment, env::Instant now, uint64_t server,
                            uint64_t other) {
  if (!ailment.is_slowness) return true;
  if (std::exchange(swept_at_, now) != now)
    std::erase_if(spells_, [now](const auto& one) {
      return now - one.second.last > std::chrono::seconds(2);
    });
  Spell& spell = spells_.try_emplace({server, other}, Spell{now, now}).first->second;
  spell.last = now;
  return now - spell.first >= std::chrono::seconds(kSeconds);
}

void HealthJudge::OnPing(const liveness::v1::PingRequest& ping) {
  const StoreId id(ping.store_id());
  // A restart is how stores are upgraded and repaired, so it begins a clean record.
  if (const auto it = records_.find(id);
      it != records_.end() && it->second.started_at_ms != ping.started_at_ms()) {
    records_.erase(it);
  }
  Record& record = records_[id];
  record.started_at_ms = ping.started_at_ms();
  record.health = ping.health();
  if (record.health.links_size() != 1) return;
  // If its only bad link is all that it has, the fault may be at either end.
  Symptoms& symptoms = *record.health.mutable_symptoms();
  if (symptoms.silent_ms() >= kFailureMs) symptoms.clear_silent_ms();
  if (symptoms.blocked_ms() >= kFailureMs) symptoms.clear_blocked_ms();
  if (symptoms.delay_ms() >= kSlowLinkMs) symptoms.clear_delay_ms();
}

void HealthJudge::Judge(StoreMap& stores, env::Instant now, std::vector<HealthFinding> findings) {
  missed_.clear();
  for (const auto& [id, store] : stores) {
    if (!IsInService(store)) {
      records_.erase(id);
    } else if (store.MissedFor(now) >= kStoreUnreachableAfter) {
      missed_.push_back(id.value());
    }
  }
  for (auto& [id, ailment] : FindAilments(stores, now)) {
    Record& record = records_.at(StoreId(id));
    if (now - record.ailing_at >= record.probation) {
      record.probation = std::clamp(2 * record.probation, kFirstProbation, kLongestProbation);
      LOG_WARN("PD leader: store {} {}", id, ailment.text);
    }
    record.ailment = std::move(ailment);
    record.ailing_at = record.troubled_at = now;
  }
  MarkOutliers(stores, now, findings);
  FindGraveAilments(stores, now, findings);
  FindBadLinks(stores, now, findings);
  MarkFailures(findings, stores);
  report_.Clear();
  for (const bool failures : {true, false}) {
    for (const HealthFinding& finding : findings) {
      if (finding.is_failure() == failures && report_.findings_size() < kMaxFindings)
        *report_.add_findings() = finding;
    }
  }
  report_.set_omitted(static_cast<uint32_t>(std::ssize(findings) - report_.findings_size()));
}

std::map<uint64_t, Ailment> HealthJudge::FindAilments(const StoreMap& stores, env::Instant now) {
  // If most stores are missed, the fault is with this member.
  const bool blames_stores = missed_.size() <= MinorityOf(stores);
  std::map<uint64_t, const Symptoms*> present;
  std::map<uint64_t, Ailment> ailments;
  for (auto& [id, record] : records_) {
    if (now - record.troubled_at >= kForgottenAfter) {
      record.outages = 0;
      record.probation = {};
    }
    const StoreInfo& store = stores.at(id);
    if (store.IsUnreachable(now)) {
      record.is_away =
          blames_stores && (record.is_away || store.PingAge(now) < 2 * kStoreUnreachableAfter);
      continue;
    }
    present[id.value()] = &record.health.symptoms();
    if (!std::exchange(record.is_away, false)) continue;
    record.troubled_at = now;
    if (++record.outages < 2) continue;
    ailments[id.value()] = {"flapping", fmt::format("was unreachable {} times", record.outages)};
    // Every outage is a relapse, also during a probation.
    record.ailing_at = now - record.probation;
  }
  for (const auto& [id, ailment] : FindOutliers(present)) {
    if (slowness_.Counts(ailment, now, id)) ailments.emplace(id, ailment);
  }
  return ailments;
}

void HealthJudge::MarkOutliers(StoreMap& stores, env::Instant now,
                               std::vector<HealthFinding>& findings) {
  for (auto& [id, store] : stores) store.is_outlier = false;
  // If there are too many, those that have been well for longest may lead.
  std::set<std::pair<env::Duration, StoreId>> ailing;
  for (const auto& [id, record] : records_) {
    if (now - record.ailing_at < record.probation) ailing.emplace(now - record.ailing_at, id);
  }
  size_t room = MinorityOf(stores);
  for (const auto& [well_for, id] : ailing) {
    if (room-- == 0) return;
    const Record& record = records_.at(id);
    StoreInfo& store = stores.at(id);
    store.is_outlier = true;
    Ailment ailment = record.ailment;
    if (well_for == env::Duration::zero()) {
      ailment.text += "; it gets no leaders";
    } else {
      ailment = {
          "probation",
          fmt::format("gets no leaders for another {:.0f} s; {:.0f} s ago PD found that it {}",
                      env::Seconds(record.probation - well_for), env::Seconds(well_for),
                      ailment.text)};
    }
    findings.push_back(FindingOf(store, ailment));
  }
}

void HealthJudge::FindGraveAilments(const StoreMap& stores, env::Instant now,
                                    std::vector<HealthFinding>& findings) {
  for (const auto& [id, record] : records_) {
    const StoreInfo& store = stores.at(id);
    const auto ailment = FindGraveAilment(record.health.symptoms());
    if (!ailment.has_value() || store.IsUnreachable(now)) continue;
    const bool is_named = store.is_outlier && record.ailing_at == now &&
                          (record.ailment.is_failure || !ailment->is_failure);
    if (!is_named && slowness_.Counts(*ailment, now, id.value(), id.value()))
      findings.push_back(FindingOf(store, *ailment));
  }
}

void HealthJudge::FindBadLinks(const StoreMap& stores, env::Instant now,
                               std::vector<HealthFinding>& findings) {
  for (const uint64_t id : missed_) {
    const StoreInfo& store = stores.at(StoreId(id));
    // After an election, stores need a few seconds to find this leader.
    if (!store.IsReachedByPeers(now) || store.MissedFor(now) < 3 * kStoreUnreachableAfter) continue;
    findings.push_back(FindingOf(
        store, {"cut_from_pd",
                "does not reach PD's leader; other stores reach it, so it is not replaced", true}));
  }
  // A store that is at fault itself is named once, and not with each of its links.
  // Slowness explains no link that has failed, though.
  const auto is_sound = [&](StoreId id, bool may_be_slow = false) {
    const auto record = records_.find(id);
    return record != records_.end() && !stores.at(id).IsUnreachable(now) &&
           (record->second.ailing_at != now || (may_be_slow && record->second.ailment.is_slowness));
  };
  for (const auto& [id, record] : records_) {
    if (is_sound(id) && !record.health.pd_proxy().empty()) {
      findings.push_back(FindingOf(
          stores.at(id),
          {"detour_to_pd", "reaches PD's leader only through " + record.health.pd_proxy()}));
    }
    for (const liveness::v1::Link& there : record.health.links()) {
      const StoreId other(there.to());
      if (other <= id || !is_sound(id, /*may_be_slow=*/true) ||
          !is_sound(other, /*may_be_slow=*/true))
        continue;
      const liveness::v1::ServerHealth& theirs = records_.at(other).health;
      const uint64_t usual =
          std::max(record.health.symptoms().delay_ms(), theirs.symptoms().delay_ms());
      for (const liveness::v1::Link& back : theirs.links()) {
        if (back.to() != id.value()) continue;
        const auto ailment = AilmentOfLink(there, back, usual);
        if (!ailment.has_value() || (ailment->is_slowness && !(is_sound(id) && is_sound(other))) ||
            !slowness_.Counts(*ailment, now, id.value(), other.value()))
          continue;
        findings.emplace_back(FindingOf(stores.at(id), *ailment)).set_other_store_id(other.value());
      }
    }
  }
}

}  // namespace flotilla::pd
