// The one judgement of the servers' health. It compares each server with its peers, so that a load
// or a network that slows all of them blames none. Schedulers, `flotilla status` and `debug
// servers`, the console and the alerts all go by its result.
#ifndef FLOTILLA_PD_CLUSTER_HEALTH_H_
#define FLOTILLA_PD_CLUSTER_HEALTH_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "flotilla/liveness.pb.h"
#include "pd/cluster/store_info.h"

namespace flotilla::pd {

using HealthFinding = liveness::v1::HealthReport::Finding;

struct Ailment {
  HealthFinding Of(const std::string& server, const std::string& address) const;

  const char* cause = "";
  // It follows the server's name.
  std::string text;
  bool is_failure = false;
  bool is_slowness = false;
};

// Returns those that are much worse than most of the others, which are never more than a minority.
std::map<uint64_t, Ailment> FindOutliers(
    const std::map<uint64_t, const liveness::v1::Symptoms*>& servers);

// Both ends must complain, because one of them may only have restarted. `other` names the far end
// of `there`.
std::optional<Ailment> FindBrokenLink(const liveness::v1::Link& there,
                                      const liveness::v1::Link& back, const std::string& other);

// A thread that has stalled, or a disk that is too slow, whatever the server's peers do. This alone
// makes no outlier, because the leaders may be no better off elsewhere.
std::optional<Ailment> FindGraveAilment(const liveness::v1::Symptoms& symptoms);

// When all disks or links slow down, one of them shows it first. So slowness counts only once it
// has stood out for a few seconds. Not thread-safe.
class SlownessFilter {
 public:
  static constexpr int kSeconds = 4;

  // Call it whenever the server, or its link to `other`, is found with the ailment.
  bool Counts(const Ailment& ailment, env::Instant now, uint64_t server, uint64_t other = 0);

 private:
  struct Spell {
    env::Instant first;
    env::Instant last;
  };
  std::map<std::pair<uint64_t, uint64_t>, Spell> spells_;
  env::Instant swept_at_;
};

// Remembers the stores' pings and relapses for one leadership. Not thread-safe.
class HealthJudge {
 public:
  // An outlier gets no leaders for so long after it has recovered. Each relapse doubles the time.
  static constexpr env::Duration kFirstProbation = std::chrono::seconds(15);
  static constexpr env::Duration kLongestProbation = std::chrono::minutes(16);
  static constexpr env::Duration kForgottenAfter = std::chrono::minutes(30);
  static constexpr int kMaxFindings = 32;

  void OnPing(const liveness::v1::PingRequest& ping);
  // Makes the report, and notes it in `stores`. `findings` are those about PD's members.
  void Judge(StoreMap& stores, env::Instant now, std::vector<HealthFinding> findings);

  const liveness::v1::HealthReport& report() const { return report_; }
  const std::vector<uint64_t>& missed_stores() const { return missed_; }

 private:
  struct Record {
    int64_t started_at_ms = 0;
    liveness::v1::ServerHealth health;
    bool is_away = false;
    int outages = 0;
    env::Instant troubled_at;
    // The latest one, and when it was last seen.
    Ailment ailment;
    env::Instant ailing_at;
    env::Duration probation{};
  };

  std::map<uint64_t, Ailment> FindAilments(const StoreMap& stores, env::Instant now);
  void MarkOutliers(StoreMap& stores, env::Instant now, std::vector<HealthFinding>& findings);
  void FindGraveAilments(const StoreMap& stores, env::Instant now,
                         std::vector<HealthFinding>& findings);
  void FindBadLinks(const StoreMap& stores, env::Instant now, std::vector<HealthFinding>& findings);

  std::map<StoreId, Record> records_;
  SlownessFilter slowness_;
  std::vector<uint64_t> missed_;
  liveness::v1::HealthReport report_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_CLUSTER_HEALTH_H_
