// Keyspaces in front of a model of a store, in virtual time: it serves 20,000 requests a second,
// in order, and each then takes another 4 ms.
#include "store/tenant/tenants.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <list>

#include "common/errors/errors.h"

namespace flotilla::store {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Demand kPutDemand{.needs_rate = true, .writes = true, .adds_data = true};
constexpr Demand kDeleteDemand{.writes = true};
constexpr Demand kCommitDemand{.writes = true, .ends_transaction = true};

class TenantsTest : public ::testing::Test, private env::Waker {
 protected:
  static constexpr env::Duration kCost = microseconds(50);
  static constexpr env::Duration kWay = milliseconds(4);

  // It keeps so many requests in flight.
  struct Client {
    uint32_t keyspace;
    int concurrency;
    Demand demand = kPutDemand;
    env::Duration allowed = seconds(20);
    std::string user = {};
    int in_flight = 0;
    std::vector<env::Duration> latencies = {};
    std::vector<absl::Status> refusals = {};

    env::Duration P99() {
      std::ranges::sort(latencies);
      return latencies.at(latencies.size() * 99 / 100);
    }
  };

  TenantsTest() { tenants_.Connect(this, &gates_); }
  ~TenantsTest() override { tenants_.Stop(absl::CancelledError()); }

  Client& Add(Client client) { return clients_.emplace_back(std::move(client)); }
  // Returns how many requests of each client were served in the second half.
  std::vector<double> Measure(env::Duration time) {
    RunFor(time / 2);
    for (Client& client : clients_) client.latencies.clear();
    RunFor(time / 2);
    std::vector<double> rates;
    for (const Client& client : clients_) {
      rates.push_back(static_cast<double>(client.latencies.size()) / env::Seconds(time / 2));
    }
    return rates;
  }

  void RunFor(env::Duration time) {
    for (const env::Instant end = clock_.Now() + time; clock_.Now() < end;) {
      clock_.Advance(microseconds(200));
      for (; !served_.empty() && served_.front().first <= clock_.Now(); served_.pop_front()) {
        Finish(served_.front().second, absl::OkStatus());
      }
      for (Client& client : clients_) {
        for (int i = client.in_flight; i < client.concurrency; ++i) Send(client);
      }
      const auto deadline = tenants_.next_deadline();
      if (std::exchange(is_woken_, false) || (deadline && *deadline <= clock_.Now())) {
        tenants_.RunOnce();
      }
    }
  }

  env::ManualClock clock_;
  metrics::Registry metrics_;
  env::BatchGates gates_;
  Tenants tenants_{{}, &clock_, &metrics_};

 private:
  struct Request {
    Client* client;
    Charge charge;
  };
  using Handle = std::list<Request>::iterator;

  void Wake() override { is_woken_ = true; }
  void Send(Client& client) {
    ++client.in_flight;
    const auto request = requests_.insert(requests_.end(), {&client, {}});
    Charge& charge = request->charge;
    charge.account = tenants_.accounts().Find(client.keyspace, client.user);
    charge.demand = client.demand;
    charge.bytes = 100;
    charge.came = clock_.Now();
    const auto proceed = [this, request](const absl::Status& turn) {
      if (!turn.ok()) return Finish(request, turn);
      free_at_ = std::max(free_at_, clock_.Now()) + kCost;
      served_.emplace_back(free_at_ + kWay, request);
    };
    tenants_.TryEnter(charge) ? proceed(absl::OkStatus())
                              : tenants_.Wait(charge, client.allowed, proceed);
  }
  void Finish(Handle request, const absl::Status& status) {
    Client& client = *request->client;
    --client.in_flight;
    status.ok() ? client.latencies.push_back(clock_.Now() - request->charge.came)
                : client.refusals.push_back(status);
    Tenants::End(request->charge, !status.ok(), 10, clock_.Now());
    requests_.erase(request);
  }

  std::deque<Client> clients_;
  std::list<Request> requests_;
  std::deque<std::pair<env::Instant, Handle>> served_;
  env::Instant free_at_;
  bool is_woken_ = false;
};

TEST_F(TenantsTest, AKeyspaceAloneNeverWaits) {
  Add({1, 2000});
  EXPECT_NEAR(Measure(seconds(1)).at(0), 20'000, 200);
  EXPECT_EQ(tenants_.accounts().Take(seconds(1)).at(0).delayed(), 0U);
}

TEST_F(TenantsTest, AnotherUserOrABackupDoesNotWaitBehindAThrottledFlood) {
  tenants_.SetLimits({{.keyspace = 1, .requests_per_second = 200}});
  Add({1, 1000});
  Client& other = Add({.keyspace = 1, .concurrency = 1, .user = "admin"});
  Client& backup = Add({1, 1, {.needs_rate = true, .is_background = true}});
  Measure(seconds(2));
  EXPECT_LT(other.P99(), milliseconds(50));
  EXPECT_LT(backup.P99(), milliseconds(200));
}

TEST_F(TenantsTest, ARateDelaysAllButCommitsAndDeletions) {
  tenants_.SetLimits({{.keyspace = 1, .requests_per_second = 1000}});
  const Client& puts = Add({1, 100});
  Add({1, 1, kCommitDemand});
  Add({1, 1, kDeleteDemand});
  const std::vector<double> rates = Measure(seconds(2));
  EXPECT_NEAR(rates[0], 1000, 20);
  EXPECT_GT(std::min(rates[1], rates[2]), 200);
  EXPECT_THAT(puts.refusals, ::testing::IsEmpty());
  EXPECT_TRUE(tenants_.TakeDemands(2).at(0).has_waited());
  tenants_.SetLimits({});
  EXPECT_GT(Measure(seconds(1)).at(0), 15'000);
}

TEST_F(TenantsTest, ARequestIsRefusedWhileItsClientStillWaits) {
  tenants_.SetLimits({{.keyspace = 1, .requests_per_second = 1}});
  const Client& client = Add({.keyspace = 1, .concurrency = 10, .allowed = seconds(1)});
  RunFor(milliseconds(700));
  ASSERT_EQ(client.refusals.size(), 10U);
  EXPECT_TRUE(client.refusals[0].message().find("server is busy") == 0) << client.refusals[0];
}

TEST_F(TenantsTest, WaitingRequestsLeaveRoomForOtherKeyspaces) {
  tenants_.SetLimits(
      {{.keyspace = 1, .requests_per_second = 1}, {.keyspace = 2, .requests_per_second = 1}});
  const Client& flood = Add({1, 40'000});
  const Client& other = Add({2, 1000});
  RunFor(microseconds(200));
  EXPECT_LT(flood.in_flight, 38'000);
  EXPECT_THAT(other.refusals, ::testing::IsEmpty());
}

TEST_F(TenantsTest, ASpentSizeRefusesOnlyNewData) {
  tenants_.accounts().SetName(1, "orders");
  tenants_.SetLimits({{.keyspace = 1, .spent_bytes = 1 << 20}});
  const Client& puts = Add({1, 1});
  Add({1, 1, kCommitDemand});
  Add({1, 1, kDeleteDemand});
  Add({2, 1});
  EXPECT_THAT(Measure(milliseconds(100)),
              ::testing::ElementsAre(0, ::testing::Gt(0), ::testing::Gt(0), ::testing::Gt(0)));
  EXPECT_THAT(puts.refusals.at(0).ToString(),
              ::testing::HasSubstr("QuotaExceeded: keyspace orders has reached its size of 1MiB"));
}

TEST_F(TenantsTest, AClaimToFreeSpaceExceedsASpentSizeOnlyUpToABound) {
  Charge charge;
  charge.account = tenants_.accounts().Find(1, "");
  charge.demand = {.writes = true, .uses_reserve = true};
  charge.bytes = 1 << 20;
  for (int time = 0; time < 2; ++time) {
    tenants_.SetLimits({{.keyspace = 1, .spent_bytes = 10 << 20}});
    int taken = 0;
    for (; taken < 1000 && tenants_.TryEnter(charge); ++taken)
      Tenants::End(charge, false, 0, clock_.Now());
    EXPECT_EQ(taken, 75);
    tenants_.SetLimits({});
  }
}

TEST_F(TenantsTest, NoWritePassesAFullAuditBuffer) {
  tenants_.SetLimits({{.keyspace = 1, .is_audited = true}});
  audit::v1::Entry entry;
  entry.set_trail(audit::v1::WRITES);
  entry.add_changes()->set_after(std::string(1000, 'k'));
  while (!tenants_.audit().is_full()) tenants_.audit().Add(entry);
  Add({1, 1});
  Add({1, 1, kCommitDemand});
  Add({2, 1});
  EXPECT_THAT(Measure(milliseconds(100)),
              ::testing::ElementsAre(0, ::testing::Gt(0), ::testing::Gt(0)));
  AuditBuffer::Entries sent;
  tenants_.audit().Peek(sent);
  EXPECT_EQ(sent[0].changes_size(), AuditBuffer::kMaxChanges);
  tenants_.audit().Confirm(sent.size());
  EXPECT_GT(Measure(milliseconds(100)).at(0), 0);
}

TEST(AccountsTest, TheirNumberIsBounded) {
  Accounts accounts;
  for (uint32_t i = 0; i < 2 * Accounts::kMaxTenants; ++i) {
    ++accounts.Find(i, std::to_string(i))->latencies[0];
  }
  const std::vector<usage::v1::Use> uses = accounts.Take(seconds(2));
  EXPECT_EQ(uses.size(), Accounts::kMaxTenants + 1);
  EXPECT_EQ(uses.back().keyspace_id(), kOtherKeyspaces);
  EXPECT_EQ(uses.back().user(), kOtherNames);
  EXPECT_NEAR(uses.back().cpu_seconds(), 1, 1e-6) << "half of the requests";
  accounts.Take({});
  EXPECT_EQ(accounts.Find(100'000, "new")->user, "new");
}

}  // namespace
}  // namespace flotilla::store
