#include "common/locks/resolution.h"

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

namespace flotilla::locks {
namespace {

constexpr uint64_t At(uint64_t ms, uint64_t logical = 0) { return (ms << 18) + logical; }

template <typename Message>
Message Parsed(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

// It expires after the millisecond 1100.
kvrpcpb::LockInfo LockOfType(kvrpcpb::Op type) {
  kvrpcpb::LockInfo lock;
  lock.set_primary_lock("primary");
  lock.set_lock_version(At(1000));
  lock.set_lock_ttl(100);
  lock.set_lock_type(type);
  return lock;
}

TEST(ResolutionTest, ALockExpiresInTheMillisecondAfterItsTtl) {
  const struct {
    uint64_t ttl_ms;
    uint64_t now;
    bool has_expired;
  } cases[] = {
      {100, At(1100, 9), false},
      {100, At(1101), true},
      {0, At(1000, 9), false},
      {0, At(999), false},
      {0, 0, false},
      {UINT64_MAX, UINT64_MAX - 1, false},
      {UINT64_MAX, UINT64_MAX, true},
  };
  for (const auto& each : cases) {
    EXPECT_EQ(HasExpired(At(1000, 5), each.ttl_ms, each.now), each.has_expired)
        << each.ttl_ms << " " << each.now;
  }
}

TEST(ResolutionTest, AMissingPrimaryIsRolledBackOnlyForAnExpiredLock) {
  const auto early = StatusRequest(LockOfType(kvrpcpb::Put), At(1100), false);
  EXPECT_EQ(early.primary_key(), "primary");
  EXPECT_EQ(early.lock_ts(), At(1000));
  EXPECT_EQ(early.current_ts(), At(1100));
  EXPECT_TRUE(early.verify_is_primary());
  EXPECT_FALSE(early.rollback_if_not_exist() || early.force_sync_commit() ||
               early.resolving_pessimistic_lock());
  const auto late = StatusRequest(LockOfType(kvrpcpb::PessimisticLock), At(1101), true);
  EXPECT_TRUE(late.rollback_if_not_exist() && late.force_sync_commit() &&
              late.resolving_pessimistic_lock());
}

TEST(ResolutionTest, TheStatusOfThePrimaryGivesTheVerdict) {
  using enum Verdict;
  const struct {
    const char* status;
    Verdict prewritten;
    Verdict pessimistic;
    bool force_sync_commit = false;
  } cases[] = {
      {"commit_version: 7", kDecided, kDecided},
      {"", kDecided, kUnlock},
      {"action: TTLExpireRollback", kDecided, kUnlock},
      {"action: LockNotExistRollback", kDecided, kUnlock},
      {"action: TTLExpirePessimisticRollback", kRunning, kUnlock},
      {"action: LockNotExistDoNothing", kRunning, kUnlock},
      {"lock_ttl: 100", kRunning, kRunning},
      {"lock_info {}", kRunning, kRunning},
      {"lock_ttl: 900 action: MinCommitTSPushed lock_info {}", kRunning, kRunning},
      {"lock_ttl: 500 lock_info { use_async_commit: true }", kRunning, kRunning},
      {"lock_ttl: 499 lock_info { use_async_commit: true }", kRecover, kRecover},
      {"lock_ttl: 499 lock_info { use_async_commit: true }", kRunning, kRunning, true},
      {"error { txn_not_found {} }", kRunning, kRunning},
      {"error { abort: 'OutcomeUnknown: collected' }", kRunning, kRunning},
      {"error { primary_mismatch {} }", kError, kUnlock},
      {"error { abort: 'anything else' }", kError, kError},
  };
  for (const auto& each : cases) {
    const auto status = Parsed<kvrpcpb::CheckTxnStatusResponse>(each.status);
    const auto verdict = [&](kvrpcpb::Op type) {
      return Judge(LockOfType(type), At(1500), each.force_sync_commit, status);
    };
    EXPECT_EQ(verdict(kvrpcpb::Put), each.prewritten) << each.status;
    EXPECT_EQ(verdict(kvrpcpb::PessimisticLock), each.pessimistic) << each.status;
  }
}

TEST(ResolutionTest, TheSecondariesDecideAnAsyncCommitInAnyOrder) {
  const std::string low = "locks { use_async_commit: true min_commit_ts: 10 }";
  const std::string high = "locks { use_async_commit: true min_commit_ts: 30 }";
  const std::string plain = "locks { min_commit_ts: 40 }";
  const std::string committed = "commit_ts: 35";
  const std::string marked = "";
  const struct {
    std::vector<std::string> responses;
    std::optional<uint64_t> outcome;
    bool is_conclusive;
  } cases[] = {
      {{}, 20, false},
      {{low}, 20, false},
      {{low, high}, 30, false},
      {{high, marked}, 0, true},
      {{high, committed}, 35, true},
      {{high, plain}, std::nullopt, true},
      {{plain, marked}, 0, true},
      {{plain, committed}, 35, true},
      {{marked, committed}, 35, true},
  };
  for (const auto& each : cases) {
    std::vector<std::string> responses = each.responses;
    std::sort(responses.begin(), responses.end());
    do {
      SCOPED_TRACE(::testing::PrintToString(responses));
      AsyncRecovery recovery(Parsed<kvrpcpb::LockInfo>("min_commit_ts: 20"));
      for (const std::string& response : responses) {
        recovery.Add(1, Parsed<kvrpcpb::CheckSecondaryLocksResponse>(response));
      }
      EXPECT_EQ(recovery.Outcome(), each.outcome);
      EXPECT_EQ(recovery.is_conclusive(), each.is_conclusive);
    } while (std::next_permutation(responses.begin(), responses.end()));
  }
}

}  // namespace
}  // namespace flotilla::locks
