// Scans and sums of a table of accounts, page by page and region by region as TiDB asks for them,
// while transfers commit and the regions change.
#include <array>
#include <sstream>

#include "store/tidb/plan/plan.h"
#include "tests/sim/tidb/tidb_cluster.h"

namespace flotilla::sim {
namespace {

using store::tidb::TypeCode;

class CoprocessorClusterTest : public TidbClusterTest {
 protected:
  // The handles are 1 to kRows, so that row keys differ only in their last byte.
  static constexpr int64_t kRows = 240;
  static constexpr int64_t kBalance = 1000;
  static constexpr int64_t kTransfers = 4;
  using Rows = std::vector<std::string>;

  struct Transfer {
    Txn txn;
    // The new ones, by handle. The first is the primary. Empty: the transfer has not begun.
    std::map<int64_t, int64_t> balances;
    Timestamp commit_ts = 0;
  };

  void SetUp() override {
    TidbClusterTest::SetUp();
    Keys keys;
    for (int64_t handle = 1; handle <= kRows; ++handle) {
      keys.push_back(plans::RowKey(handle));
      balances_[handle] = kBalance;
    }
    ASSERT_TRUE(IsOk(Do(Begin(keys[0]).OnePhase(keys, RowWith(kBalance)))));
    for (const int64_t handle : {60, 120, 180}) Strike(Mishap::kSplit, plans::RowKey(handle));
  }

  static std::string RowWith(int64_t balance) {
    return plans::RowOf({{1, plans::LittleEndian(balance)}});
  }
  static plans::Dag Accounts() {
    return plans::Dag::OfTable({plans::HandleColumn(), plans::ColumnOf(1, TypeCode::kLongLong)});
  }

  // One of three steps: prewrite both rows, commit the primary, commit the other one. Transfers do
  // not share rows.
  void AdvanceATransfer() {
    const auto slot = static_cast<int64_t>(random_.Uniform(kTransfers));
    Transfer& transfer = transfers_[slot];
    if (transfer.balances.empty()) {
      auto amount = static_cast<int64_t>(random_.Between(1, 9));
      while (transfer.balances.size() < 2) {
        const int64_t handle =
            1 + slot + kTransfers * static_cast<int64_t>(random_.Uniform(kRows / kTransfers));
        if (transfer.balances.emplace(handle, balances_[handle] + amount).second) amount = -amount;
      }
      transfer.txn = Begin(plans::RowKey(transfer.balances.begin()->first));
      for (const auto& [handle, balance] : transfer.balances) {
        ASSERT_TRUE(IsOk(Do(transfer.txn.Prewrite({plans::RowKey(handle)}, RowWith(balance)))));
      }
    } else if (transfer.commit_ts == 0) {
      transfer.commit_ts = Now();
      ASSERT_TRUE(IsOk(Do(transfer.txn.Commit({transfer.txn.primary}, transfer.commit_ts))));
      for (const auto& [handle, balance] : transfer.balances) balances_[handle] = balance;
      ++seen_["commit"];
    } else {
      const std::string secondary = plans::RowKey(transfer.balances.rbegin()->first);
      ASSERT_TRUE(IsOk(Do(transfer.txn.Commit({secondary}, transfer.commit_ts))));
      transfer = {};
    }
  }

  // The mishaps take turns. They strike the region that is being read.
  void Disturb(const Route& route) {
    RunFor(std::chrono::microseconds(random_.Uniform(300)));
    if (random_.Chance(0.2)) {
      const KeyRange part = PartOf({plans::RowKey(1), plans::RowKey(kRows)}, route);
      const int64_t first = LastByteOf(part.start) + 1;
      const uint64_t handle = random_.Between(first, std::max(first, LastByteOf(part.end) - 1));
      Strike(static_cast<Mishap>(strikes_++ % kMishaps),
             plans::RowKey(static_cast<int64_t>(handle)));
    }
    if (random_.Chance(0.5)) AdvanceATransfer();
  }
  static int64_t LastByteOf(const std::string& key) { return static_cast<uint8_t>(key.back()); }

  // As TiDB does: it asks for the fate of the transaction, and tells the store.
  void Bypass(const kvrpcpb::LockInfo& lock, coprocessor::Request& request) {
    const Txn holder{.start_ts = lock.lock_version(), .primary = lock.primary_lock()};
    const auto fate = Do(holder.CheckStatus(request.start_ts()));
    ASSERT_TRUE(IsOk(fate));
    const bool is_visible =
        fate.commit_version() != 0 && fate.commit_version() <= request.start_ts();
    kvrpcpb::Context& context = *request.mutable_context();
    (is_visible ? context.mutable_committed_locks() : context.mutable_resolved_locks())
        ->Add(holder.start_ts);
    ++seen_[is_visible ? "visible lock" : "invisible lock"];
  }

  // A route is kept until it fails, or its region has been read.
  Rows Select(plans::Dag dag, Timestamp version, uint64_t page_rows) {
    const bool is_reverse = dag.table().desc();
    coprocessor::Request request;
    request.set_tp(store::tidb::PlanRequest::kSelect);
    request.set_data(dag.message.SerializeAsString());
    request.set_start_ts(version);
    request.set_paging_size(page_rows);
    coprocessor::KeyRange& asked = *request.add_ranges();
    KeyRange rest{plans::RowKey(1), plans::RowKey(kRows + 1)};
    std::optional<Route> route;
    Rows rows;
    for (int sent = 0; rest.start < rest.end && sent < 1000 && !HasFailure(); ++sent) {
      if (!route) route = Locate(is_reverse ? plans::RowKey(LastByteOf(rest.end) - 1) : rest.start);
      const KeyRange part = PartOf(rest, *route);
      asked.set_start(part.start);
      asked.set_end(part.end);
      request.mutable_context()->MergeFrom(route->context);
      const bool is_late = random_.Chance(0.5);
      if (is_late) Disturb(*route);
      const auto call =
          Start<coprocessor::Response>(*route->leader, "tikvpb.Tikv/Coprocessor", request);
      if (!is_late) Disturb(*route);
      const auto page = Finish(call);
      if (!page.ok() || page->has_region_error()) {
        if (page.ok() && page->region_error().has_epoch_not_match()) ++seen_["stale epoch"];
        if (page.ok() && page->region_error().has_not_leader()) ++seen_["stale leader"];
        route.reset();
        RunFor(std::chrono::milliseconds(50));
      } else if (page->has_locked()) {
        Bypass(page->locked(), request);
      } else {
        EXPECT_EQ(page->other_error(), "");
        std::ranges::copy(plans::RowsIn(page->data(), 2), std::back_inserter(rows));
        const coprocessor::KeyRange& read = page->has_range() ? page->range() : asked;
        is_reverse ? rest.end = read.start() : rest.start = read.end();
        if (page->has_range()) ++seen_["page"];
        if (PartOf(rest, *route).start >= PartOf(rest, *route).end) route.reset();
      }
    }
    return rows;
  }

  // Repeats `read` until all that the test claims has happened three times.
  void Repeat(const std::function<void()>& read, std::vector<std::string> events) {
    events.insert(events.end(),
                  {"commit", "visible lock", "invisible lock", "stale epoch", "stale leader"});
    const auto is_rare = [&](const std::string& event) { return seen_[event] < 3; };
    for (int round = 0; strikes_ < 3 * kMishaps || std::ranges::any_of(events, is_rare); ++round) {
      ASSERT_LT(round, 100) << ::testing::PrintToString(seen_);
      read();
      if (HasFailure()) return;
    }
  }

  void ScanAndCompare(bool is_reverse) {
    Rows expected;
    for (const auto& [handle, balance] : balances_) {
      expected.push_back(fmt::format("{} {}", handle, balance));
    }
    if (is_reverse) std::ranges::reverse(expected);
    plans::Dag dag = Accounts();
    dag.table().set_desc(is_reverse);
    const Timestamp version = Now();
    EXPECT_EQ(Select(dag, version, random_.Between(4, 20)), expected);
  }

  // As committed, by handle.
  std::map<int64_t, int64_t> balances_;
  std::array<Transfer, kTransfers> transfers_;
  int strikes_ = 0;
  std::map<std::string, int> seen_;
};

TEST_F(CoprocessorClusterTest, PagesOfAScanAreTheSnapshot) {
  Repeat([this] { ScanAndCompare(/*is_reverse=*/false); }, {"page"});
}

TEST_F(CoprocessorClusterTest, PagesOfAReverseScanAreTheSnapshot) {
  Repeat([this] { ScanAndCompare(/*is_reverse=*/true); }, {"page"});
}

TEST_F(CoprocessorClusterTest, TheSumOverAllRegionsIsConstant) {
  const plans::Dag totals =
      Accounts().Aggregate({plans::NodeOf(tipb::Count, TypeCode::kLongLong, {plans::Ref(1)}),
                            plans::NodeOf(tipb::Sum, TypeCode::kDecimal, {plans::Ref(1)})});
  const auto add_up = [&] {
    int64_t count = 0;
    int64_t sum = 0;
    const Rows parts = Select(totals, Now(), 0);
    for (const std::string& part : parts) {
      int64_t part_count = 0;
      int64_t part_sum = 0;
      std::istringstream(part) >> part_count >> part_sum;
      count += part_count;
      sum += part_sum;
    }
    EXPECT_EQ(count, kRows) << ::testing::PrintToString(parts);
    EXPECT_EQ(sum, kRows * kBalance) << ::testing::PrintToString(parts);
    if (parts.size() > 1) ++seen_["several regions"];
  };
  Repeat(add_up, {"several regions"});
}

}  // namespace
}  // namespace flotilla::sim
