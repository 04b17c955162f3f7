#include <gtest/gtest.h>

#include "pd/schedule/store_limiter.h"
#include "tests/pd/cluster_builder.h"

namespace flotilla::pd {
namespace {

using std::chrono::milliseconds;

Operator Transfer(uint64_t from, uint64_t to) {
  return MakeOperator("balance-leader", OperatorKind::kLeader, *MakeRegion(1, "", "", {from, to}),
                      {TransferLeader{StoreId(from), StoreId(to)}});
}

class TransferWindowsTest : public testing::Test {
 protected:
  int WindowOf(uint64_t store) const {
    Influence influence;
    windows_.AddTo(influence);
    return influence.stores[StoreId(store)].transfer_window;
  }
  // As many transfers from store 1 to store 2 as its window allows; each takes so long.
  void RunRound(env::Duration duration) {
    const Operator op = Transfer(1, 2);
    const int count = WindowOf(1);
    for (int i = 0; i < count; ++i) windows_.Begin(op);
    const env::Instant began = now_;
    now_ += duration;
    for (int i = 0; i < count; ++i) windows_.End(op, began, now_, /*succeeded=*/true);
  }

  TransferWindows windows_;
  env::Instant now_;
};

TEST_F(TransferWindowsTest, QuickTransfersDoubleTheWindowAndSlowOnesHalveIt) {
  RunRound(milliseconds(50));
  EXPECT_EQ(WindowOf(1), 2 * kFirstTransferWindow);
  EXPECT_EQ(WindowOf(2), 2 * kFirstTransferWindow);
  EXPECT_EQ(WindowOf(3), kFirstTransferWindow);
  RunRound(milliseconds(50));
  RunRound(milliseconds(1500));
  EXPECT_EQ(WindowOf(1), 2 * kFirstTransferWindow) << "once for all that were under way";
  for (int i = 0; i < 20; ++i) RunRound(milliseconds(1500));
  EXPECT_EQ(WindowOf(1), kFirstTransferWindow);
  for (int i = 0; i < 20; ++i) RunRound(milliseconds(50));
  EXPECT_LE(WindowOf(1), 256);
}

TEST_F(TransferWindowsTest, AFewQuickTransfersProveNothing) {
  for (int i = 0; i < 100; ++i) {
    windows_.Begin(Transfer(1, 2));
    windows_.End(Transfer(1, 2), now_, now_, /*succeeded=*/true);
  }
  EXPECT_EQ(WindowOf(1), kFirstTransferWindow);
}

TEST_F(TransferWindowsTest, ReplicasThatMoveDoNotCount) {
  const auto region = MakeRegion(1, "", "", {1, 2});
  const Operator op =
      MakeOperator("balance-region", OperatorKind::kRegion, *region,
                   {AddLearner{StoreId(3), PeerId(103)}, TransferLeader{StoreId(1), StoreId(2)}});
  windows_.Begin(op);
  windows_.End(op, now_, now_ + std::chrono::minutes(5), /*succeeded=*/true);
  EXPECT_EQ(WindowOf(1), kFirstTransferWindow);
}

}  // namespace
}  // namespace flotilla::pd
