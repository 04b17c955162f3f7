// Compares the replicas of the regions that this store leads: each region once in a while, and on
// request. docs/internals/durability.md explains why.
//
// One round: propose kComputeHash (see operation/hash.h), wait for every replica's report or the
// end of the time, compare. A difference is reported only when a second round finds one too: a
// range that is being destroyed past the log on one store after the other is no damage.
//
// Thread: a stage of its own; what is public is thread-safe.
#ifndef FLOTILLA_STORE_CONSISTENCY_CHECKER_H_
#define FLOTILLA_STORE_CONSISTENCY_CHECKER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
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
#include "store/operation/hash.h"
#include "store/region/message_context.h"
#include "store/region/region_index.h"
#include "tikv/metapb.pb.h"

namespace flotilla::store {

// What follows from the hashes of a region's replicas. Pure.
enum class Agreement {
  kEqual,       // All replicas hold the same.
  kIncomplete,  // No difference was seen, but some replica was not compared.
  kDiffers,     // Some two do not.
};

enum class ReplicaVerdict {
  kAgrees,       // With all that were compared, or with a majority.
  kDiffers,      // From a majority that agrees; or there is no such majority.
  kNotCompared,  // It did not answer, or had no time.
};

struct ComparedReplica {
  metapb::Peer peer;
  ReplicaVerdict verdict = ReplicaVerdict::kNotCompared;
  uint64_t hash = 0;
  uint64_t keys = 0;
};

struct Comparison {
  metapb::Region region;
  // The entry as of which they were compared.
  Index at;
  Agreement agreement = Agreement::kIncomplete;
  // More than half of all replicas hold the same: the others are wrong.
  bool has_majority = false;
  std::vector<ComparedReplica> replicas;  // In the order of the region's peers.
};

// `reports` of other entries than `at` are left out.
Comparison Compare(const metapb::Region& region, Index at,
                   const std::map<PeerId, HashReport>& reports);

// In words: "region 7 [a, b) at entry 12: the replica on store 3 differs from those on ...".
std::string Describe(const Comparison& comparison);

struct ConsistencyOptions {
  // Each region that is led here is checked about so often; 0: never.
  Tunable<env::Duration> interval = config::LiveStoreOptions().consistency_interval;
  // What is read for it in a second, on each store.
  Tunable<uint64_t> bytes_per_second = config::LiveStoreOptions().consistency_bytes_per_second;
  // The replicas' time to answer.
  Tunable<env::Duration> timeout = config::LiveStoreOptions().consistency_timeout;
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
  void Tell(const Comparison& comparison);
  // Is an answer missing that will never come?
  bool WaitsForRemoved(const Round& round) const;
  // Rounds whose time is over, those that wait to be confirmed, and those to begin again.
  void LookAtRounds(env::Instant now);
  void BeginOwnIfDue(env::Instant now);
  std::optional<RegionId> NextDue(env::Instant now);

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
  bool own_runs_ = false;
  std::vector<Comparison> untold_;
  env::Instant next_run_{};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONSISTENCY_CHECKER_H_
