// Compares the replicas of the regions that this store leads: each region once in a while, and on
// request. docs/internals/durability.md explains why.
//
// One round: propose kComputeHash (see operation/hash.h), wait for every replica's report or the
// end of the time, compare. A difference is reported only when a second round finds one too: a
// fault while hashing is no damage. Replicas that differ are quarantined (operation/quarantine.h).
//
// Thread: a stage of its own; what is public is thread-safe.
#ifndef FLOTILLA_STORE_CONSISTENCY_CHECKER_H_
#define FLOTILLA_STORE_CONSISTENCY_CHECKER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/tunable.h"
#include "common/config/live_store_options.h"
#include "common/env/clock.h"
#include "common/env/inbox.h"
#include "common/env/random.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"
#include "common/multiraft/proposal.h"
#include "store/consistency/comparison.h"
#include "store/format/cluster_version.h"
#include "store/operation/hash.h"
#include "store/operation/quarantine.h"
#include "store/region/leader_watch.h"
#include "store/region/message_context.h"
#include "store/region/region_index.h"
#include "tikv/metapb.pb.h"

namespace flotilla::store {

struct ConsistencyOptions {
  // Each region that is led here is checked about so often; 0: never.
  Tunable<env::Duration> interval = config::LiveStoreOptions().consistency_interval;
  // What is read for it in a second, on each store.
  Tunable<uint64_t> bytes_per_second = config::LiveStoreOptions().consistency_bytes_per_second;
  // The replicas' time to answer.
  Tunable<env::Duration> timeout = config::LiveStoreOptions().consistency_timeout;
  // Where copies of quarantined replicas are kept.
  std::string kept_dir = "quarantine";
  // Delay between the round that found a difference and the one that confirms it.
  env::Duration confirm_after = std::chrono::seconds(5);
};

// The outcome. Errors: the region is not led here, and whatever a proposal is refused with;
// DeadlineExceeded: even this replica's hash is late; ServerIsBusy: too many rounds.
using CheckCallback = absl::AnyInvocable<void(absl::StatusOr<Comparison>) &&>;

class ConsistencyChecker final : public env::Stage {
 public:
  // Rounds under way at a time; one of them is the store's own.
  static constexpr size_t kMaxRounds = 16;

  using Published = absl::AnyInvocable<void(absl::Status) &&>;
  // Reports an outcome to PD; repeated until it succeeds.
  using Publish = absl::AnyInvocable<void(const Comparison&, Published) const>;
  // All must outlive the checker.
  struct Parts {
    StoreId store_id;
    const RegionIndex* index = nullptr;
    multiraft::Replicator* replicator = nullptr;
    const env::Clock* clock = nullptr;
    metrics::Registry* metrics = nullptr;
    // Null: no replica is quarantined.
    const ClusterVersion* cluster_version = nullptr;
  };
  ConsistencyChecker(const ConsistencyOptions& options, const Parts& parts, env::Random random,
                     Publish publish);
  ~ConsistencyChecker() override;

  void SetWaker(env::Waker* waker) { inbox_.SetWaker(waker); }

  // Checks a region now. `done` is called by the stage, or at once when it is refused.
  void Check(RegionId region_id, env::Instant deadline, CheckCallback done);
  // Waiting requests fail because the store stops. REQUIRES: no stage runs any more.
  void Stop();
  // What a replica holds: on another store, or here.
  void OnReport(PeerId from, const HashReport& report);
  void OnOwnReport(const HashTask& task, const HashReport& report);

  std::string_view name() const override { return "consistency"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_run_; }

 private:
  struct Metrics;
  struct Round;
  struct Request {
    RegionId region_id;
    env::Instant deadline;
    CheckCallback done;
  };
  struct Proposed {
    uint64_t check_id;
    absl::StatusOr<Index> at;
  };
  struct Reported {
    PeerId from;
    HashReport report;
    std::optional<metapb::Region> region;  // Set by this store's own replica.
  };
  struct PublishEnded {
    Comparison comparison;
    absl::Status status;
  };
  using Event = std::variant<Request, Proposed, Reported, PublishEnded>;
  using Rounds = std::map<uint64_t, std::unique_ptr<Round>>;

  void Handle(Request& event);
  void Handle(Proposed& event);
  void Handle(Reported& event);
  void Handle(PublishEnded& event);

  void Begin(std::unique_ptr<Round> round);
  // Compares if nothing is missing any more.
  void MaybeConclude(Rounds::iterator it);
  void Conclude(Rounds::iterator it, absl::StatusOr<Comparison> outcome);
  void Finish(std::unique_ptr<Round> round, absl::StatusOr<Comparison> outcome);
  void Note(const Comparison& comparison);
  // Updates the gauge of regions that differ.
  void ForgetRebuilt(env::Instant now);
  bool MayQuarantine() const;
  void Tell(const Comparison& comparison);
  // False: the regions that this store leads in the compared range already show the outcome.
  bool Enforce(const Comparison& comparison);
  // Is an answer missing that will never come, or has a quarantine changed since the round began?
  bool IsOutdated(const Round& round) const;
  // Rounds whose time is over, those that wait to be confirmed, and those to begin again.
  void LookAtRounds(env::Instant now);
  void BeginOwnIfDue(env::Instant now);
  void FollowLeaders(env::Instant now);
  // None: the region is not checked any more.
  void SetDue(RegionId region_id, std::optional<env::Instant> when);

  const ConsistencyOptions options_;
  // The interval by which due_ was made.
  env::Duration due_interval_;
  const Parts parts_;
  env::Random random_;
  const Publish publish_;
  const std::unique_ptr<Metrics> metrics_;
  env::Inbox<Event> inbox_;

  std::vector<Event> taken_;
  Rounds rounds_;
  // By region: when its next check of this store's own is due.
  std::map<RegionId, env::Instant> due_;
  std::set<std::pair<env::Instant, RegionId>> by_due_;
  LeaderWatch leaders_{parts_.index, LeaderWatch::Interest::kViews};
  bool own_runs_ = false;
  std::vector<Comparison> untold_;
  // A merge or a split can refuse the proposal.
  std::map<uint64_t, Comparison> unenforced_;
  env::Instant next_run_{};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONSISTENCY_CHECKER_H_
