#include "tests/sim/history_clients.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <numeric>
#include <optional>
#include <utility>

#include "client/backup/create.h"
#include "common/base/history_keyspace.h"

namespace flotilla::sim {
namespace {

constexpr uint64_t kCounters = 4;

// The first key is raised last, so that a backup which reads the keys in order is torn.
std::string KeyOfCounter(uint64_t number) { return std::to_string(kCounters - 1 - number); }

absl::StatusOr<std::vector<uint64_t>> CountersIn(const backup::Archive& archive,
                                                 const backup::v1::KeySet& set) {
  std::vector<uint64_t> counters(kCounters);
  for (const backup::v1::Part& part : set.parts()) {
    ASSIGN_OR_RETURN(const backup::PartRows rows, archive.ReadPart(set, part));
    for (const backup::Row& row : rows.rows) {
      counters.at(kCounters - 1 - (row.key.front() - '0')) = std::stoull(std::string(row.value));
    }
  }
  return counters;
}

}  // namespace

HistoryClients::HistoryClients(Cluster* cluster, testing::Tallies* tallies,
                               client::ClientOptions library)
    : cluster_(*cluster),
      tallies_(*tallies),
      random_(env::Random(cluster->plan().seed).Fork("history")),
      location_(random_.Fork("location")) {
  location_.Heal();
  set_.set_keyspace("counters");
  if (random_.Chance(0.3)) (*set_.mutable_config())[kHistoryEntry] = "true";
  counter_ = Start("counter", library, &HistoryClients::Count);
  operator_ = Start("switcher", std::move(library), &HistoryClients::Operate);
}

std::unique_ptr<BackupProcess> HistoryClients::Start(const char* name,
                                                     client::ClientOptions library, Role step) {
  BackupProcess::Options options{name, std::move(library), &location_,
                                 std::bind_front(&HistoryClients::Repeat, this, step)};
  return std::make_unique<BackupProcess>(&cluster_.world(), &cluster_.fabric(), std::move(options),
                                         env::Random(random_.Next()));
}

void HistoryClients::Finish() {
  is_finishing_ = true;
  counter_->Heal();
  operator_->Heal();
}

std::string HistoryClients::WhoIsBusy() const {
  return is_done_ ? "" : "no backup of raw keys is made; the last failure was " + last_failure_;
}

backup::StatusTask HistoryClients::Repeat(Role step, backup::Cluster& cluster,
                                          const backup::Archive& archive) {
  while (!is_done_) {
    const absl::Status status = co_await (this->*step)(cluster, archive);
    if (!status.ok()) last_failure_ = status.ToString();
    CO_RETURN_IF_ERROR(co_await cluster.runtime().Sleep(std::chrono::milliseconds(200)));
  }
  co_return absl::OkStatus();
}

// A compare-and-swap has no further effect if it is repeated or comes late.
backup::StatusTask HistoryClients::Count(backup::Cluster& cluster, const backup::Archive&) {
  if (increments_ == 0) {
    // Other clients use the first id with history, without asking PD.
    backup::v1::KeySet first;
    first.set_keyspace("first");
    CO_RETURN_IF_ERROR(co_await cluster.PrepareKeyspace(first, /*creates=*/true));
    CO_RETURN_IF_ERROR(co_await cluster.PrepareKeyspace(set_, /*creates=*/true));
  }
  CO_ASSIGN_OR_RETURN(const backup::ClusterKeys keys, co_await cluster.OpenByName(set_));
  const std::vector<std::string> borders = {keys.codec().ToRequestKey("1"),
                                            keys.codec().ToRequestKey("3")};
  if (increments_ == 0) (co_await keys.Split(borders)).IgnoreError();
  while (!is_done_) {
    const uint64_t round = increments_ / kCounters;
    const std::string key = KeyOfCounter(increments_ % kCounters);
    const std::string next = std::to_string(round + 1);
    const auto before = round == 0 ? std::nullopt : std::optional(std::to_string(round));
    const auto swap =
        co_await cluster.runtime().Await<absl::StatusOr<client::CasResult>>([&](auto done) {
          keys.client().raw->client.CompareAndSwapAsync(key, before, next, {}, done);
        });
    CO_RETURN_IF_ERROR(swap.status());
    ++increments_;
    CO_RETURN_IF_ERROR(
        co_await cluster.runtime().Sleep(std::chrono::milliseconds(random_.Uniform(60))));
  }
  co_return absl::OkStatus();
}

backup::StatusTask HistoryClients::Operate(backup::Cluster& cluster,
                                           const backup::Archive& archive) {
  if (!is_finishing_ && random_.Chance(0.5)) {
    CO_RETURN_IF_ERROR(
        (co_await cluster.SwitchHistory(set_.keyspace(), random_.Chance(0.3))).status());
    // History ends after two of a store's questions to PD, which the next backup should race with.
    for (uint64_t pause = random_.Uniform(24); pause > 0 && !is_finishing_; --pause) {
      CO_RETURN_IF_ERROR(co_await cluster.runtime().Sleep(std::chrono::milliseconds(500)));
    }
  }
  const bool is_last = is_finishing_;
  const uint64_t fewest = increments_;
  const backup::CreateOptions options{.scope = {set_.keyspace()}, .concurrency = 1};
  backup::Progress progress;
  CO_ASSIGN_OR_RETURN(const backup::Manifest made,
                      co_await CreateBackup(cluster, archive, options, progress));
  CO_ASSIGN_OR_RETURN(const std::vector<uint64_t> counters, co_await cluster.runtime().Offload([&] {
    return CountersIn(archive, made.contents.sets(0));
  }));
  // A cluster that is being upgraded cannot switch history.
  if (made.contents.has_raw_history()) Check(counters, fewest);
  is_done_ = is_last;
  co_return absl::OkStatus();
}

void HistoryClients::Check(const std::vector<uint64_t>& counters, uint64_t fewest) {
  ++tallies_["backup of raw keys"].done;
  const uint64_t sum = std::accumulate(counters.begin(), counters.end(), uint64_t{0});
  const bool has_existed =
      std::ranges::is_sorted(counters, std::greater()) && counters.front() <= counters.back() + 1;
  if (has_existed && sum >= fewest) return;
  cluster_.violations().Add(fmt::format("a backup after {} increments has the counters {}", fewest,
                                        fmt::join(counters, " ")));
}

}  // namespace flotilla::sim
