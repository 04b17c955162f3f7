#include "common/rpc/detours.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "grpc/health.pb.h"

namespace flotilla::rpc {
namespace {

// The next way is checked after this time, or as soon as the previous one has failed.
constexpr env::Duration kRaceStagger = std::chrono::milliseconds(100);
// A way that works waits so long for the better ones.
constexpr env::Duration kRaceGrace = std::chrono::milliseconds(200);
constexpr env::Duration kRaceTimeout = std::chrono::seconds(2);
constexpr env::Duration kFirstRacePause = std::chrono::milliseconds(500);
constexpr env::Duration kLongestRacePause = std::chrono::seconds(4);
// A server that begins to refuse has usually stopped. The races of thousands of clients would only
// delay the elections.
constexpr env::Duration kRefusalPatience = std::chrono::seconds(2);
// If no way works, the last one that did is the most likely to return, as a tunnel does.
constexpr env::Duration kBrokenDetourPatience = std::chrono::minutes(1);
constexpr size_t kStoresInRace = 3;

bool IsAnswer(const absl::Status& status) {
  return WasNotExecuted(status) || !(absl::IsUnavailable(status) ||
                                     absl::IsDeadlineExceeded(status) || absl::IsCancelled(status));
}

void RunOnce(EventLoop::Task& task) {
  if (task) std::exchange(task, nullptr)();
}

}  // namespace

struct Detours::Race {
  enum class State { kWaiting, kChecking, kFailed, kWorks };

  std::string address;
  uint64_t number = 0;
  bool is_first_contact = false;
  // The best comes first. That is the direct way, whose proxy is empty.
  std::vector<std::string> proxies;
  std::vector<State> states = std::vector<State>(proxies.size());
  bool is_grace_over = false;
  bool is_settled = false;
};

Detours::Detours(EventLoop* loop, ChannelPool* pool, env::Random random, metrics::Registry* metrics)
    : loop_(loop),
      pool_(pool),
      gauge_(metrics == nullptr
                 ? nullptr
                 : &metrics->AddGauge(
                       "flotilla_rpc_detours",
                       "Servers that this process reaches only through another server")),
      random_(random) {}

void Detours::SetMembers(std::vector<std::string> addresses) {
  MutexLock lock(mutex_);
  members_ = std::move(addresses);
}

void Detours::SetStores(const std::vector<metapb::Store>& stores) {
  MutexLock lock(mutex_);
  stores_.clear();
  for (const metapb::Store& store : stores) stores_.push_back(store.address());
}

std::shared_ptr<Channel> Detours::Get(ChannelPool* pool, const std::string& address, int number) {
  MutexLock lock(mutex_);
  pools_.insert(pool);
  const Way& way = ways_[address];
  if (way.proxy.empty()) return pool->Get(address, number);
  // A connection takes a limited number of calls, so each target has its own to the proxy.
  constexpr int kNumbersOfTarget = 1 << 12;
  return std::make_shared<Channel>(address,
                                   pool->Get(way.proxy, way.id * kNumbersOfTarget + number));
}

std::string Detours::ProxyOf(const std::string& address) const {
  if (version() == 0) return "";
  MutexLock lock(mutex_);
  const auto way = ways_.find(address);
  return way == ways_.end() ? "" : way->second.proxy;
}

std::map<std::string, std::string> Detours::All() const {
  std::map<std::string, std::string> all;
  MutexLock lock(mutex_);
  for (const auto& [address, way] : ways_) {
    if (!way.proxy.empty() && way.worked_at == way.raced_at) all[address] = way.proxy;
  }
  return all;
}

std::string Detours::Explain(const std::string& address) const {
  MutexLock lock(mutex_);
  const auto way = ways_.find(address);
  if (way == ways_.end() || way->second.refusal.empty()) return "";
  return fmt::format("; {} is not reachable directly, nor through {}", address,
                     way->second.refusal);
}

void Detours::OnReached(const std::string& address) {
  MutexLock lock(mutex_);
  Way& way = ways_[address];
  way.is_tried = true;
  if (!way.proxy.empty()) return;
  way.was_reached = true;
  way.answered_in_race = way.races;
}

void Detours::OnSilent(const std::string& address) {
  MutexLock lock(mutex_);
  Way& way = ways_[address];
  const env::Instant now = loop_->clock().Now();
  if (!way.proxy.empty() || now > way.raced_at + 2 * kLongestRacePause) way.pause = {};
  if (now >= way.raced_at + std::max(way.pause, kFirstRacePause)) BeginRace(address);
}

void Detours::OnRefused(const std::string& address) {
  {
    MutexLock lock(mutex_);
    Way& way = ways_[address];
    const env::Instant now = loop_->clock().Now();
    if (now > std::exchange(way.refused_at, now) + 2 * kLongestRacePause) way.refused_since = now;
    if (way.was_reached && now < way.refused_since + kRefusalPatience) return;
  }
  OnSilent(address);
}

void Detours::AwaitWay(const std::string& address, env::Duration patience, EventLoop::Task task) {
  {
    MutexLock lock(mutex_);
    Way& way = ways_[address];
    if (!way.is_tried && !loop_->stopping()) {
      const auto held =
          way.waiting.emplace_back(std::make_shared<EventLoop::Task>(std::move(task)));
      loop_->RunAfter(std::min<env::Duration>(patience, std::chrono::seconds(1)),
                      [held] { RunOnce(*held); });
      return BeginRace(address, /*is_first_contact=*/true);
    }
  }
  std::move(task)();
}

void Detours::BeginRace(const std::string& address, bool is_first_contact) {
  Way& way = ways_[address];
  if (loop_->stopping() || std::exchange(way.is_racing, true)) return;
  auto race =
      std::make_shared<Race>(Race{address, ++way.races, is_first_contact, ProxiesFor(address)});
  loop_->Post([self = shared_from_this(), race] { self->Check(race, 0); });
}

std::vector<std::string> Detours::ProxiesFor(const std::string& address) {
  std::vector<std::string> proxies = {""};
  const auto add = [&](const std::string& proxy) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (proxy != address && std::ranges::count(proxies, proxy) == 0 && ways_[proxy].proxy.empty())
      proxies.push_back(proxy);
  };
  // Among equals the present proxy stays.
  const std::string present = ways_[address].proxy;
  if (std::ranges::count(stores_, address) > 0) {
    if (std::ranges::count(stores_, present) > 0) add(present);
    const size_t first = random_.Uniform(stores_.size());
    for (size_t i = 0; i < stores_.size() && proxies.size() <= kStoresInRace; ++i)
      add(stores_[(first + i) % stores_.size()]);
  }
  for (const std::string& member : members_) add(member);
  return proxies;
}

void Detours::Check(const std::shared_ptr<Race>& race, size_t rank) {
  using State = Race::State;
  if (rank == race->states.size() || race->states[rank] != State::kWaiting ||
      std::ranges::count(race->states, State::kWorks) > 0)
    return;
  race->states[rank] = State::kChecking;
  // An old connection may be congested, or wait before its next attempt.
  const std::shared_ptr<Channel> channel =
      rank > 0 ? std::make_shared<Channel>(race->address, pool_->Get(race->proxies[rank]))
      : race->is_first_contact ? pool_->Get(race->address)
                               : pool_->NewChannel(race->address);
  const auto self = shared_from_this();
  // Behind a tunnel each server needs a detour, and an operation is waiting for it.
  const bool hurries = race->is_first_contact && version() > 0;
  const auto on_answer = [self, race, rank, hurries](const auto& answer) {
    const bool works = rank == 0 ? IsAnswer(answer.status()) : answer.ok();
    race->states[rank] = works ? State::kWorks : State::kFailed;
    // A distant server may need longer for a new connection than a proxy for its answer.
    if (works && rank == 0) return self->Settle(*race, "");
    if (WasNotExecuted(answer.status()) && !race->is_settled) {
      MutexLock lock(self->mutex_);
      self->ways_[race->address].refusal =
          race->proxies[rank] + ": " + std::string(answer.status().message());
    }
    self->Judge(race);
    if (!works) return self->Check(race, rank + 1);
    self->loop_->RunAfterListening(hurries ? kRaceGrace / 2 : kRaceGrace, [self, race] {
      race->is_grace_over = true;
      self->Judge(race);
    });
  };
  loop_->RunAfter(hurries ? env::Duration() : kRaceStagger,
                  [self, race, rank] { self->Check(race, rank + 1); });
  CallUnary<grpc::health::v1::HealthCheckResponse>(loop_, channel, "grpc.health.v1.Health/Check",
                                                   grpc::health::v1::HealthCheckRequest(),
                                                   {.timeout = kRaceTimeout}, on_answer);
}

void Detours::Judge(const std::shared_ptr<Race>& race) {
  if (race->is_settled) return;
  for (size_t rank = 0; rank < race->states.size(); ++rank) {
    if (race->states[rank] == Race::State::kWorks) return Settle(*race, race->proxies[rank]);
    if (race->states[rank] != Race::State::kFailed && !race->is_grace_over) return;
  }
  Settle(*race, "");
}

void Detours::Settle(Race& race, std::string proxy) {
  race.is_settled = true;
  if (loop_->stopping()) return;
  MutexLock lock(mutex_);
  Way& way = ways_[race.address];
  // A busy server answers on its old connection long before it has accepted a new one.
  if (way.answered_in_race == race.number) proxy.clear();
  way.was_reached = race.states[0] == Race::State::kWorks || way.answered_in_race == race.number;
  way.is_tried = true;
  way.is_racing &= race.number != way.races;
  way.raced_at = loop_->clock().Now();
  if (way.was_reached || !proxy.empty()) {
    way.worked_at = way.raced_at;
    way.refusal.clear();
  } else if (way.raced_at - way.worked_at < kBrokenDetourPatience) {
    proxy = way.proxy;
  }
  way.pause = way.was_reached ? kFirstRacePause
                              : std::clamp(2 * way.pause, kFirstRacePause, kLongestRacePause);
  if (way.proxy != proxy) {
    if (proxy.empty()) {
      LOG_INFO("server at {}: the detour through {} has ended", race.address, way.proxy);
    } else {
      LOG_WARN("server at {}: not reachable directly, so calls go through {}", race.address, proxy);
    }
    if (gauge_ != nullptr) gauge_->Increment(int{way.proxy.empty()} - int{proxy.empty()});
    // TCP may take many seconds to notice that a link has healed.
    for (ChannelPool* pool : pools_) pool->Forget(race.address);
    way.proxy = proxy;
    if (way.id == 0) way.id = ++last_id_;
    ++version_;
  }
  for (const auto& task : std::exchange(way.waiting, {})) loop_->Post([task] { RunOnce(*task); });
  if (proxy.empty()) return;
  loop_->RunAfter(std::max(way.pause, kRaceTimeout),
                  [weak = weak_from_this(), address = race.address, number = race.number] {
                    const auto self = weak.lock();
                    if (self == nullptr) return;
                    MutexLock timer_lock(self->mutex_);
                    if (self->ways_[address].races == number) self->BeginRace(address);
                  });
}

}  // namespace flotilla::rpc
