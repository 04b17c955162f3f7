#include "tests/sim/feed_clients.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/base/check.h"
#include "common/base/history_keyspace.h"

namespace flotilla::sim {
namespace {

constexpr int kRawWriters = 3;

std::vector<std::string> NumberedKeys(char letter, uint64_t count) {
  std::vector<std::string> keys(count);
  for (uint64_t i = 0; i < count; ++i) keys[i] = fmt::format("{}{:02}", letter, i);
  return keys;
}

client::ClientOptions LibraryOptionsIn(Cluster& cluster) {
  client::ClientOptions options = cluster.plan().client.library;
  options.pd_addresses.clear();
  for (auto& member : cluster.pd()) options.pd_addresses.push_back(member->host());
  return options;
}

}  // namespace

FeedClients::FeedClients(Cluster* cluster, testing::Tallies* tallies)
    : cluster_(*cluster),
      context_{.violations = &cluster->violations(), .tallies = tallies},
      random_(env::Random(cluster->plan().seed).Fork("feeds")),
      raw_keys_(NumberedKeys('h', 8)),
      reader_(Connect("reader")) {
  // No keyspace that PD creates in a run gets this number.
  const ClientNodeOptions options{LibraryOptionsIn(cluster_), 0, KeyspaceId(kHistoryBit + 800)};
  raw_ = std::make_unique<ClientNode>(&cluster_.world(), &cluster_.fabric(), "historian", options,
                                      env::Random(random_.Next()));
  CHECK_OK(raw_->Connect());
  const client::RangeSource raw = client::RangeSource::Of(raw_->raw().core());
  const client::RangeSource transactional = client::RangeSource::Of(reader_->txn().engine());
  Watch(raw, raw_keys_, /*is_reference=*/true);
  Watch(raw, raw_keys_, /*is_reference=*/false);
  for (int i = 0; i < 2; ++i) {
    Watch(transactional, NumberedKeys('t', cluster_.plan().txn.keys), /*is_reference=*/false);
  }
  const TxnPlan& plan = cluster->plan().txn;
  const env::Random choice = env::Random(cluster->plan().seed).Fork("recovery");
  if (choice.Fork("mirror").Chance(plan.mirror_chance))
    mirror_.emplace(cluster, tallies, LibraryOptionsIn(cluster_));
  if (choice.Fork("erasures").Chance(plan.erasures_chance))
    erasures_.emplace(cluster, tallies, LibraryOptionsIn(cluster_));
  if (choice.Fork("tables").Chance(plan.tables_chance))
    tables_.emplace(cluster, tallies, LibraryOptionsIn(cluster_));
  if (choice.Fork("history").Chance(plan.history_chance))
    history_.emplace(cluster, tallies, LibraryOptionsIn(cluster_));
  backups_.emplace(cluster, tallies, LibraryOptionsIn(cluster_));
  for (; writers_ < kRawWriters; ++writers_) Write();
}

// The clients' last callbacks use the other members.
FeedClients::~FeedClients() {
  raw_.reset();
  reader_.reset();
}

std::unique_ptr<TxnProcess> FeedClients::Connect(const std::string& host) {
  bool is_connected = false;
  auto process = std::make_unique<TxnProcess>(
      &cluster_.world(), &cluster_.fabric(), host, LibraryOptionsIn(cluster_),
      env::Random(random_.Next()), [&is_connected](TxnProcess&) { is_connected = true; });
  CHECK(cluster_.world().RunUntil([&] { return is_connected; }, std::chrono::minutes(2)));
  return process;
}

void FeedClients::Watch(const client::RangeSource& source, const std::vector<std::string>& keys,
                        bool is_reference) {
  Watcher& watcher = *watchers_.emplace_back(
      std::make_unique<Watcher>(source, keys, is_reference, context_, env::Random(random_.Next())));
  WithTimestamp(*source.core, [&watcher](uint64_t now) { watcher.Begin(now); });
  CHECK(
      cluster_.world().RunUntil([&] { return watcher.resolved() != 0; }, std::chrono::minutes(2)));
}

void FeedClients::Write() {
  // A violation ends a run early, and the client then runs its last callbacks while it is
  // destroyed.
  if (raw_ == nullptr) return;
  client::RawClient& raw = raw_->raw();
  client::Core& core = *client::RangeSource::Of(raw.core()).core;
  if (is_finishing_) return --writers_ == 0 ? ReadLast() : void();
  const std::string& key = raw_keys_[random_.Uniform(raw_keys_.size())];
  const Put put{key, fmt::format("v{}", ++values_), cluster_.world().now(), {}};
  // `puts`: it was acknowledged, and has stored the value.
  const auto done = [this, &core, put](const absl::Status& status, bool puts) {
    testing::OutcomeOf(status, (*context_.tallies)["raw write with history"]);
    if (puts) puts_.push_back({put.key, put.value, put.began, cluster_.world().now()});
    core.executor().PostAfter(std::chrono::milliseconds(random_.Uniform(400)), [this] { Write(); });
  };
  const auto removed = [done](const absl::Status& status) { done(status, false); };
  const uint64_t kind = random_.Uniform(20);
  if (kind == 0) {
    raw.DeleteRangeAsync({key, random_.Chance(0.5) ? "" : key + "z"}, {}, removed);
  } else if (kind < 4) {
    raw.DeleteAsync(key, {}, removed);
  } else if (kind < 7) {
    raw.CompareAndSwapAsync(key, std::nullopt, put.value, {}, [done](const auto& result) {
      done(result.status(), result.ok() && result->swapped);
    });
  } else {
    raw.PutAsync(key, put.value, {},
                 [done](const absl::Status& status) { done(status, status.ok()); });
  }
}

// An undetermined write may take effect at any later time, also after the scan. The scan is
// therefore repeated until the reference feed shows that no key changed around it.
void FeedClients::ReadLast() {
  const Watcher::Changes before = watchers_.front()->FirstChanges();
  raw_->raw().ScanAsync({}, {}, [this, before](absl::StatusOr<client::RawClient::Pairs> pairs) {
    if (raw_ == nullptr) return;
    client::Core& core = *client::RangeSource::Of(raw_->raw().core()).core;
    if (!pairs.ok()) return ReadLast();
    last_read_ = *std::move(pairs);
    WithTimestamp(core, [this, before](uint64_t now) { ConfirmLastRead(before, now); });
  });
}

void FeedClients::ConfirmLastRead(const Watcher::Changes& before, uint64_t read_at) {
  if (raw_ == nullptr) return;
  client::Core& core = *client::RangeSource::Of(raw_->raw().core()).core;
  const Watcher& reference = *watchers_.front();
  if (reference.resolved() < read_at && !reference.has_lost_history()) {
    core.executor().PostAfter(std::chrono::milliseconds(100),
                              [this, before, read_at] { ConfirmLastRead(before, read_at); });
    return;
  }
  if (reference.FirstChanges() != before) return ReadLast();
  last_read_at_ = read_at;
  for (const auto& watcher : watchers_) watcher->Finish();
}

void FeedClients::Look() {
  backups_->Look();
  if (erasures_) erasures_->Look();
  if (mirror_) mirror_->Look();
  if (tables_) tables_->Look();
}

void FeedClients::Finish() {
  is_finishing_ = true;
  backups_->Finish();
  if (erasures_) erasures_->Finish();
  if (history_) history_->Finish();
  if (mirror_) mirror_->Finish();
  if (tables_) tables_->Finish();
}

std::string FeedClients::WhoIsBusy() const {
  if (writers_ > 0) return "a writer of raw keys with history waits for answers";
  for (size_t i = 0; i < watchers_.size(); ++i) {
    if (!watchers_[i]->is_busy()) continue;
    return fmt::format("feed {} stays at {}", i, watchers_[i]->resolved());
  }
  for (const std::string& busy :
       {backups_->WhoIsBusy(), erasures_ ? erasures_->WhoIsBusy() : "",
        mirror_ ? mirror_->WhoIsBusy() : "", tables_ ? tables_->WhoIsBusy() : "",
        history_ ? history_->WhoIsBusy() : ""}) {
    if (!busy.empty()) return busy;
  }
  for (const store::RegionViewPtr& view : cluster_.Led()) {
    if (view->region.is_fenced())
      return fmt::format("region {} keeps its fence", view->region.id());
  }
  return "";
}

void FeedClients::Check() const {
  const Watcher& reference = *watchers_.front();
  const Watcher::Changes raw = reference.FirstChanges();
  const Watcher::Changes transactional = cluster_.transactions().CommittedChanges();
  for (size_t i = 0; i < watchers_.size(); ++i) {
    watchers_[i]->Check(i < 2 ? raw : transactional, i < 2 ? reference.resolved() : UINT64_MAX);
  }
  if (!reference.has_lost_history()) CheckRawChanges(raw);
  if (erasures_) erasures_->Check();
  if (mirror_) mirror_->Check();
}

// Clients do not learn the timestamps of raw writes, so these are checked by their order.
void FeedClients::CheckRawChanges(const Watcher::Changes& changes) const {
  client::RawClient::Pairs replayed;
  // A put that was repeated after an unknown outcome has several.
  std::map<std::string, std::vector<uint64_t>> timestamps;
  for (const auto& [key, versions] : changes) {
    const auto later = versions.upper_bound(last_read_at_);
    if (later != versions.begin() && std::prev(later)->second) {
      replayed.push_back({key, *std::prev(later)->second});
    }
    for (const auto& [timestamp, value] : versions) {
      if (value) timestamps[*value].push_back(timestamp);
    }
  }
  testing::Violations& violations = *context_.violations;
  if (replayed != last_read_) violations.Add("feed: the raw changes do not lead to the keys");
  for (const Put& put : puts_) {
    if (!timestamps.contains(put.value)) return violations.Add("feed: it skips " + put.value);
  }
  for (const Put& first : puts_) {
    for (const Put& second : puts_) {
      if (first.key == second.key && first.ended < second.began &&
          timestamps[first.value].front() >= timestamps[second.value].back()) {
        violations.Add(fmt::format("feed: {} precedes {}", second.value, first.value));
      }
    }
  }
}

}  // namespace flotilla::sim
