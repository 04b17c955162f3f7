#include "tests/sim/tidb/tidb_cluster.h"

#include <algorithm>

#include "store/txn/reader.h"

namespace flotilla::sim {

void TidbClusterTest::SetUp() {
  TxnClusterTest::SetUp();
  tidb_.emplace("tidb", ClockError{}, &cluster_->world(), &cluster_->fabric());
}

TidbClusterTest::Route TidbClusterTest::Locate(const std::string& key) {
  Route route;
  route.leader = &Leader(key);
  Address(*route.leader, key, route.context);
  const KeyRange bounds = ViewOn(*route.leader, key)->region.range();
  if (!bounds.start.empty()) {
    CHECK_OK(store::txn::DecodeEngineKey(bounds.start, route.range.start));
  }
  CHECK_OK(store::txn::DecodeEngineKey(bounds.end, route.range.end));
  return route;
}

KeyRange TidbClusterTest::PartOf(const KeyRange& keys, const Route& route) {
  return {std::max(keys.start, route.range.start), std::min(keys.end, route.range.end)};
}

void TidbClusterTest::Strike(Mishap mishap, const std::string& key) {
  StoreNode& leader = Leader(key);
  switch (mishap) {
    case Mishap::kTransfer:
      return MoveLeader(key, node(&leader == &node(0) ? 1 + random_.Uniform(2) : 0));
    case Mishap::kCutOff:
      CutOff(leader);
      Leader(key, &leader);
      return cluster_->HealLinks();
    case Mishap::kCrash:
      return Restart(leader);
    case Mishap::kPowerLoss:
      for (const auto& store : cluster_->stores()) Kill(*store);
      for (const auto& store : cluster_->stores()) Restart(*store);
      return;
    case Mishap::kSplit:
      return SplitAt(key);
    case Mishap::kMerge:
      return MergeLeft(key);
  }
}

void TidbClusterTest::SplitAt(const std::string& key) {
  for (int attempt = 0; Locate(key).range.start != key; ++attempt) {
    CHECK_LT(attempt, 100);
    BeginSplit(key);
    RunFor(std::chrono::milliseconds(100));
  }
}

void TidbClusterTest::MergeLeft(const std::string& key) {
  if (Locate(key).range.start.empty()) SplitAt(key);
  const std::string boundary = Locate(key).range.start;
  CHECK(boundary.back() != 0);
  std::string before = boundary;
  --before.back();
  for (int attempt = 0; Locate(key).range.start == boundary; ++attempt) {
    CHECK_LT(attempt, 20);
    BeginMerge(key, before);
    RunUntil([&] { return IsOneRegion(key, before); }, std::chrono::seconds(5));
  }
}

std::string TidbClusterTest::ValueOn(StoreNode& store, const std::string& key) {
  store::txn::Reader reader(store.disk().engine);
  store::txn::KeyState state(key);
  CHECK_OK(reader.LoadNewest(state));
  const auto put = reader.PutAt(state.engine_key, state.newest, kMaxTimestamp).value();
  if (!put.has_value()) return kAbsent;
  std::string value;
  CHECK_OK(reader.ReadValue(state.engine_key, *put, value));
  return value;
}

::testing::AssertionResult TidbClusterTest::Reaches(StoreNode& store, const Pairs& pairs) {
  const auto differs = [&](const auto& pair) { return ValueOn(store, pair.first) != pair.second; };
  for (int look = 0;; ++look) {
    const auto wrong = std::ranges::find_if(pairs, differs);
    if (wrong == pairs.end()) return ::testing::AssertionSuccess();
    if (look == 300) {
      return ::testing::AssertionFailure()
             << store.host() << " has " << ValueOn(store, wrong->first) << " instead of "
             << wrong->second << " at " << ::testing::PrintToString(wrong->first);
    }
    RunFor(std::chrono::milliseconds(100));
  }
}

}  // namespace flotilla::sim
