#include "store/consistency/checker.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "common/base/release.h"
#include "common/errors/region_error.h"
#include "common/pdclient/quarantine.h"

namespace flotilla::store {
namespace {

constexpr env::Duration kLookInterval = std::chrono::seconds(1);
// For a region that serves nothing, because a replica that returns may decide the comparison.
constexpr env::Duration kUndecidedInterval = std::chrono::seconds(30);
// A replica is rebuilt in seconds, but an operator must still learn of its faulty machine.
constexpr env::Duration kAlertTime = std::chrono::hours(1);
constexpr uint64_t kCheckBackoffMs = 1000;
// Requests and reports of other stores.
constexpr size_t kMaxWaiting = 1024;

}  // namespace

struct ConsistencyChecker::Metrics {
  explicit Metrics(metrics::Registry* registry)
      : equal(Counter(registry, "equal")),
        differs(Counter(registry, "differs")),
        incomplete(Counter(registry, "incomplete")),
        failed(Counter(registry, "failed")),
        differing(
            registry->AddGauge("flotilla_consistency_differing_regions",
                               "Regions whose replicas differed in this store's last comparison. A "
                               "rebuilt one counts for an hour")),
        last(registry->AddGauge("flotilla_consistency_last_check_timestamp_seconds",
                                "Time of this store's last comparison of a region's replicas, in "
                                "seconds since the Unix epoch")) {}
  static metrics::Counter& Counter(metrics::Registry* registry, const std::string& result) {
    return registry->AddCounter("flotilla_consistency_checks_total",
                                "Comparisons of a region's replicas, by outcome",
                                {{"result", result}});
  }
  metrics::Counter& equal;
  metrics::Counter& differs;
  metrics::Counter& incomplete;
  metrics::Counter& failed;
  metrics::Gauge& differing;
  metrics::Gauge& last;
  // With the time of the comparison.
  std::map<uint64_t, env::Instant> differing_regions;
};

struct ConsistencyChecker::Round {
  RegionId region_id;
  env::Instant deadline;
  CheckCallback done;
  // What the first round found, if this round is the confirmation.
  std::optional<Comparison> suspicion;
  // Set while the second round waits for its time.
  std::optional<env::Instant> confirm_at;

  std::optional<Index> at;
  std::optional<metapb::Region> region;
  std::map<PeerId, HashReport> reports;

  void ForgetAnswers() {
    at.reset();
    region.reset();
    reports.clear();
  }
};

ConsistencyChecker::ConsistencyChecker(const ConsistencyOptions& options, const Parts& parts,
                                       env::Random random, Publish publish)
    : options_(options),
      due_interval_(*options.interval),
      parts_(parts),
      random_(random),
      publish_(std::move(publish)),
      metrics_(std::make_unique<Metrics>(parts.metrics)),
      inbox_(kMaxWaiting) {}

ConsistencyChecker::~ConsistencyChecker() = default;

void ConsistencyChecker::Check(RegionId region_id, env::Instant deadline, CheckCallback done) {
  Request request{region_id, deadline, std::move(done)};
  Event event = std::move(request);
  if (inbox_.TryPush(std::move(event))) return;
  std::move(std::get<Request>(event).done)(
      errors::ServerIsBusy("too many regions are being checked", kCheckBackoffMs));
}

void ConsistencyChecker::Stop() {
  inbox_.TakeAll(taken_);
  std::vector<CheckCallback> waiting;
  for (Event& event : taken_) {
    if (auto* request = std::get_if<Request>(&event)) waiting.push_back(std::move(request->done));
  }
  taken_.clear();
  for (auto& [check_id, round] : rounds_) waiting.push_back(std::move(round->done));
  rounds_.clear();
  for (CheckCallback& done : waiting) {
    std::move(done)(absl::UnavailableError("the store is stopping"));
  }
}

void ConsistencyChecker::OnReport(PeerId from, const HashReport& report) {
  // Other stores must not fill the inbox; what is lost counts as not compared.
  (void)inbox_.TryPush(Reported{from, report, std::nullopt});
}

void ConsistencyChecker::OnOwnReport(const HashTask& task, const HashReport& report) {
  inbox_.PushCompletion(Reported{task.self.peer_id, report, task.region.meta()});
}

bool ConsistencyChecker::RunOnce() {
  inbox_.TakeAll(taken_);
  for (Event& event : taken_) std::visit([this](auto& one) { Handle(one); }, event);
  taken_.clear();
  const env::Instant now = parts_.clock->Now();
  if (now >= next_run_) {
    next_run_ = now + kLookInterval;
    LookAtRounds(now);
    BeginOwnIfDue(now);
    ForgetRebuilt(now);
    std::erase_if(unenforced_, [this](const auto& entry) { return !Enforce(entry.second); });
    for (const Comparison& comparison : std::exchange(untold_, {})) Tell(comparison);
  }
  return false;
}

void ConsistencyChecker::Handle(Request& event) {
  if (rounds_.size() >= kMaxRounds) {
    std::move(event.done)(
        errors::ServerIsBusy("too many regions are being checked", kCheckBackoffMs));
    return;
  }
  auto round = std::make_unique<Round>();
  round->region_id = event.region_id;
  round->deadline = std::min(event.deadline, parts_.clock->Now() + *options_.timeout);
  round->done = std::move(event.done);
  Begin(std::move(round));
}

void ConsistencyChecker::Begin(std::unique_ptr<Round> round) {
  const RegionViewPtr view = parts_.index->Find(round->region_id);
  if (view == nullptr) {
    const absl::Status missing = errors::RegionNotFound(round->region_id);
    Finish(std::move(round), missing);
    return;
  }
  const uint64_t check_id = random_.Next();
  multiraft::Proposal proposal;
  proposal.command = EncodeComputeHash(view->region.version(), {check_id, parts_.store_id});
  proposal.own_entry = true;
  proposal.epoch_version = view->region.version();
  proposal.deadline =
      std::min(round->deadline, parts_.clock->Now() + multiraft::kOwnProposalTimeout);
  proposal.callback = [this, check_id](absl::StatusOr<multiraft::Applied> applied) {
    absl::StatusOr<Index> at =
        applied.ok() ? absl::StatusOr<Index>(applied->at.index) : applied.status();
    inbox_.PushCompletion(Proposed{check_id, std::move(at)});
  };
  const RegionId region_id = round->region_id;
  rounds_[check_id] = std::move(round);
  parts_.replicator->Propose(region_id, std::move(proposal));
}

void ConsistencyChecker::Handle(Proposed& event) {
  const auto it = rounds_.find(event.check_id);
  if (it == rounds_.end()) return;
  if (!event.at.ok()) return Conclude(it, event.at.status());
  it->second->at = *event.at;
  MaybeConclude(it);
}

void ConsistencyChecker::Handle(Reported& event) {
  const auto it = rounds_.find(event.report.check_id);
  if (it == rounds_.end()) return;
  it->second->reports[event.from] = event.report;
  if (event.region.has_value()) it->second->region = std::move(event.region);
  MaybeConclude(it);
}

void ConsistencyChecker::MaybeConclude(Rounds::iterator it) {
  const Round& round = *it->second;
  if (!round.at.has_value() || !round.region.has_value()) return;
  for (const metapb::Peer& peer : round.region->peers()) {
    if (!round.reports.contains(PeerId(peer.id()))) return;
  }
  Conclude(it, Compare(*round.region, *round.at, round.reports));
}

void ConsistencyChecker::Conclude(Rounds::iterator it, absl::StatusOr<Comparison> outcome) {
  std::unique_ptr<Round> round = std::move(it->second);
  rounds_.erase(it);
  const bool differs = outcome.ok() && outcome->agreement == Agreement::kDiffers;
  if (!round->suspicion.has_value() && differs) {
    LOG_WARN("{}; checking again", Describe(*outcome));
    round->suspicion = *std::move(outcome);
    round->confirm_at = parts_.clock->Now() + options_.confirm_after;
    round->ForgetAnswers();
    next_run_ = std::min(next_run_, *round->confirm_at);
    rounds_[random_.Next()] = std::move(round);
    return;
  }
  // A difference found once is kept unless all replicas are then found equal.
  const bool is_gone = outcome.ok() && outcome->agreement == Agreement::kEqual;
  if (round->suspicion.has_value() && !differs && !is_gone) outcome = *round->suspicion;
  Finish(std::move(round), std::move(outcome));
}

void ConsistencyChecker::Finish(std::unique_ptr<Round> round, absl::StatusOr<Comparison> outcome) {
  if (outcome.ok()) {
    Note(*outcome);
    if (Enforce(*outcome)) unenforced_[outcome->region.id()] = *outcome;
    Tell(*outcome);
  } else {
    metrics_->failed.Increment();
    LOG_INFO("region {}: consistency check failed: {}", round->region_id,
             outcome.status().ToString());
  }
  std::move(round->done)(std::move(outcome));
}

void ConsistencyChecker::Note(const Comparison& comparison) {
  metrics_->last.Set(static_cast<double>(parts_.clock->WallMillis()) / 1000);
  switch (comparison.agreement) {
    case Agreement::kEqual:
      metrics_->equal.Increment();
      metrics_->differing_regions.erase(comparison.region.id());
      LOG_DEBUG("{}", Describe(comparison));
      break;
    case Agreement::kIncomplete:
      metrics_->incomplete.Increment();
      LOG_WARN("{}", Describe(comparison));
      break;
    case Agreement::kDiffers:
      metrics_->differs.Increment();
      metrics_->differing_regions[comparison.region.id()] = parts_.clock->Now();
      LOG_ERROR("{}", Describe(comparison));
      break;
  }
  ForgetRebuilt(parts_.clock->Now());
}

void ConsistencyChecker::ForgetRebuilt(env::Instant now) {
  std::erase_if(metrics_->differing_regions, [&](const auto& found) {
    const RegionViewPtr view = parts_.index->Find(RegionId(found.first));
    return MayQuarantine() && now - found.second >= kAlertTime &&
           (view == nullptr || !view->region.has_quarantined());
  });
  metrics_->differing.Set(static_cast<double>(metrics_->differing_regions.size()));
}

bool ConsistencyChecker::MayQuarantine() const {
  return parts_.cluster_version != nullptr &&
         parts_.cluster_version->Get() >= kNewestClusterVersion;
}

void ConsistencyChecker::Tell(const Comparison& comparison) {
  publish_(comparison, [this, comparison](absl::Status status) {
    inbox_.PushCompletion(PublishEnded{comparison, std::move(status)});
  });
}

void ConsistencyChecker::Handle(PublishEnded& event) {
  if (event.status.ok()) return;
  LOG_DEBUG("could not report the consistency check to PD: {}", event.status.ToString());
  // A later outcome of the region is reported instead.
  std::erase_if(untold_, [&](const Comparison& other) {
    return other.region.id() == event.comparison.region.id() && other.at < event.comparison.at;
  });
  untold_.push_back(std::move(event.comparison));
}

bool ConsistencyChecker::Enforce(const Comparison& comparison) {
  if (!MayQuarantine() || comparison.agreement == Agreement::kIncomplete) return false;
  Difference difference{.stores = {}, .is_decided = comparison.has_majority};
  for (const ComparedReplica& replica : comparison.replicas) {
    if (replica.verdict == ReplicaVerdict::kDiffers) {
      difference.stores.emplace(replica.peer.store_id());
    }
  }
  const Region compared(comparison.region);
  bool has_proposed = false;
  for (const RegionViewPtr& view : parts_.index->Overlapping(compared.range())) {
    // Equal replicas prove nothing about a range that was not compared, or about a later mark.
    if (difference.stores.empty() && view->region.version() != compared.version()) continue;
    has_proposed |= MaybeProposeQuarantine(*view, difference, *parts_.replicator, *parts_.clock);
  }
  return has_proposed;
}

bool ConsistencyChecker::IsOutdated(const Round& round) const {
  if (!round.region.has_value()) return false;
  const RegionViewPtr view = parts_.index->Find(round.region_id);
  // The retry reports that there is no such region.
  if (view == nullptr) return true;
  if (HasTrustedVoter(view->region.meta()) != HasTrustedVoter(*round.region)) return true;
  return std::ranges::any_of(round.region->peers(), [&](const metapb::Peer& asked) {
    if (round.reports.contains(PeerId(asked.id()))) return false;
    const metapb::Peer* const present = view->region.FindPeer(PeerId(asked.id()));
    // A new replica may have skipped the entry with its snapshot.
    return present == nullptr || (asked.role() == metapb::Learner && IsVoter(*present));
  });
}

void ConsistencyChecker::LookAtRounds(env::Instant now) {
  std::vector<uint64_t> overdue;
  std::vector<uint64_t> to_confirm;
  std::vector<uint64_t> to_repeat;
  for (const auto& [check_id, round] : rounds_) {
    if (now >= round->deadline) {
      overdue.push_back(check_id);
    } else if (round->confirm_at.has_value() && now >= *round->confirm_at) {
      to_confirm.push_back(check_id);
    } else if (round->confirm_at.has_value()) {
      next_run_ = std::min(next_run_, *round->confirm_at);
    } else if (IsOutdated(*round)) {
      to_repeat.push_back(check_id);
    }
  }
  for (const uint64_t check_id : overdue) {
    const auto it = rounds_.find(check_id);
    const Round& round = *it->second;
    if (round.at.has_value() && round.region.has_value()) {
      Conclude(it, Compare(*round.region, *round.at, round.reports));
    } else {
      Conclude(it, absl::DeadlineExceededError(absl::StrCat("the replicas of region ",
                                                            round.region_id.value(),
                                                            " were not compared in time")));
    }
  }
  for (const uint64_t check_id : to_confirm) {
    std::unique_ptr<Round> round = std::move(rounds_.find(check_id)->second);
    rounds_.erase(check_id);
    round->confirm_at.reset();
    round->deadline = std::max(round->deadline, now + *options_.timeout / 2);
    Begin(std::move(round));
  }
  for (const uint64_t check_id : to_repeat) {
    std::unique_ptr<Round> round = std::move(rounds_.find(check_id)->second);
    rounds_.erase(check_id);
    LOG_INFO("region {}: the replicas changed before they were compared; asking again",
             round->region_id);
    round->ForgetAnswers();
    Begin(std::move(round));
  }
}

void ConsistencyChecker::BeginOwnIfDue(env::Instant now) {
  const env::Duration interval = *options_.interval;
  if (interval == env::Duration::zero() || own_runs_) return;
  FollowLeaders(now);
  if (by_due_.empty() || by_due_.begin()->first > now || rounds_.size() >= kMaxRounds) return;
  const RegionId region_id = by_due_.begin()->second;
  SetDue(region_id, now + interval);
  // It may need another check sooner.
  leaders_.LookAgain(region_id);
  own_runs_ = true;
  auto round = std::make_unique<Round>();
  round->region_id = region_id;
  round->deadline = now + *options_.timeout;
  round->done = [this](const absl::StatusOr<Comparison>&) { own_runs_ = false; };
  Begin(std::move(round));
}

void ConsistencyChecker::FollowLeaders(env::Instant now) {
  const env::Duration interval = *options_.interval;
  // Where it is shorter than it was, regions are due by the new one.
  if (std::exchange(due_interval_, interval) != interval) {
    due_.clear();
    by_due_.clear();
    leaders_.LookAtAll();
  }
  for (const auto& [id, view] : leaders_.Take()) {
    if (view == nullptr) {
      SetDue(id, std::nullopt);
      continue;
    }
    const auto known = due_.find(id);
    // Regions that it comes to lead are spread over the interval.
    env::Instant when =
        known != due_.end()
            ? known->second
            : now + std::chrono::duration_cast<env::Duration>(interval * random_.Fraction());
    if (view->region.has_quarantined() && !HasTrustedVoter(view->region.meta())) {
      when = std::min(when, now + kUndecidedInterval);
    }
    SetDue(id, when);
  }
}

void ConsistencyChecker::SetDue(RegionId region_id, std::optional<env::Instant> when) {
  if (const auto old = due_.extract(region_id)) by_due_.erase({old.mapped(), region_id});
  if (!when.has_value()) return;
  due_.emplace(region_id, *when);
  by_due_.emplace(*when, region_id);
}

}  // namespace flotilla::store
