// Stores die while transactions of every mode are at each of their steps.
#include <algorithm>
#include <functional>
#include <vector>

#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::microseconds;

class TxnCrashTest : public TxnClusterTest {
 protected:
  enum class Mode { kTwoPhase, kAsync, kPessimistic };

  // Writes a primary and a secondary key in two regions.
  struct Sequence {
    Mode mode = Mode::kTwoPhase;
    Txn txn;
    std::string secondary;
    // Its client dies with the stores.
    bool is_abandoned = false;
    // The steps that were acknowledged.
    int done = 0;
    Timestamp commit_ts = 0;
  };
  // Two optional ones that lock, two prewrites, two commits.
  static constexpr int kFirstPrewrite = 2;
  static constexpr int kFirstCommit = 4;
  static constexpr int kSteps = 6;

  // Unless it `waits`, the step is only sent.
  void Step(Sequence& sequence, bool waits) {
    const Txn& txn = sequence.txn;
    const bool is_primary = sequence.done % 2 == 0;
    const std::string& key = is_primary ? txn.primary : sequence.secondary;
    const auto run = [&](const auto& request) {
      decltype(Do(request)) response;
      if (!waits) {
        Send(request);
        return response;
      }
      response = Do(request);
      EXPECT_TRUE(IsOk(response)) << "step " << sequence.done << " on " << key.substr(4);
      ++sequence.done;
      return response;
    };
    if (sequence.done < kFirstPrewrite) {
      run(txn.Lock(key));
    } else if (sequence.done >= kFirstCommit) {
      run(txn.Commit({key}, sequence.commit_ts));
    } else if (sequence.mode == Mode::kAsync) {
      const Keys secondaries = is_primary ? Keys{sequence.secondary} : Keys{};
      const Timestamp min = run(txn.AsyncPrewrite({key}, secondaries)).min_commit_ts();
      sequence.commit_ts = std::max(sequence.commit_ts, min);
    } else {
      run(sequence.mode == Mode::kTwoPhase ? txn.Prewrite({key}) : txn.PessimisticPrewrite({key}));
      if (sequence.done == kFirstCommit) sequence.commit_ts = Now();
    }
  }

  // For each mode and number of acknowledged steps, one that goes on and one that is abandoned.
  std::vector<Sequence> Prepare() {
    std::vector<Sequence> sequences;
    for (const Mode mode : {Mode::kTwoPhase, Mode::kAsync, Mode::kPessimistic}) {
      const int first = mode == Mode::kPessimistic ? 0 : kFirstPrewrite;
      for (int steps = first; steps <= kSteps; ++steps) {
        for (const bool is_abandoned : {false, true}) {
          const std::string name = std::to_string(++last_name_);
          const Txn txn = Begin(left_ + name, is_abandoned ? 1000 : 600'000);
          Sequence sequence{mode, txn, right_ + name, is_abandoned, first, 0};
          while (sequence.done < steps) Step(sequence, /*waits=*/true);
          sequences.push_back(sequence);
        }
      }
    }
    return sequences;
  }

  void Check(const Sequence& sequence) {
    SCOPED_TRACE(sequence.secondary.substr(4));
    const int decisive = sequence.mode == Mode::kAsync ? kFirstCommit : kFirstCommit + 1;
    const std::string outcome = Read(sequence.txn.primary);
    EXPECT_EQ(Read(sequence.secondary), outcome);
    if (sequence.done < decisive) {
      // The step that was under way may have decided it.
      EXPECT_TRUE(outcome == kAbsent || (outcome == "new" && sequence.done == decisive - 1));
      return;
    }
    for (const std::string& key : {sequence.txn.primary, sequence.secondary}) {
      EXPECT_EQ(ValueIn(Do(Get(key, sequence.commit_ts - 1))), kAbsent);
      EXPECT_EQ(ValueIn(Do(Get(key, sequence.commit_ts))), "new");
    }
  }

  void RunWithCrashes(const std::function<std::vector<StoreNode*>()>& victims) {
    // From before the next steps are in any log until some are applied.
    for (const int delay_us : {0, 150, 300, 600}) {
      SCOPED_TRACE(delay_us);
      std::vector<Sequence> sequences = Prepare();
      const std::vector<StoreNode*> dying = victims();
      for (Sequence& sequence : sequences) {
        if (sequence.done < kSteps) Step(sequence, /*waits=*/false);
      }
      RunFor(microseconds(delay_us));
      for (StoreNode* store : dying) Kill(*store);
      for (StoreNode* store : dying) Restart(*store);
      for (Sequence& sequence : sequences) {
        while (!sequence.is_abandoned && sequence.done < kSteps) Step(sequence, /*waits=*/true);
      }
      ASSERT_TRUE(HasNoLocks());
      for (const Sequence& sequence : sequences) Check(sequence);
    }
  }

 private:
  int last_name_ = 0;
};

TEST_F(TxnCrashTest, S65_LeaderOfThePrimaryDiesAtEachStep) {
  RunWithCrashes([this] { return std::vector{&Leader(left_)}; });
}

TEST_F(TxnCrashTest, S65_LeaderOfTheSecondaryDiesAtEachStep) {
  RunWithCrashes([this] { return std::vector{&Leader(right_)}; });
}

TEST_F(TxnCrashTest, S65_AllStoresLosePowerAtEachStep) {
  RunWithCrashes([this] { return std::vector{&node(0), &node(1), &node(2)}; });
}

}  // namespace
}  // namespace flotilla::sim
