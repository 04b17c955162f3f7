// The console's survey of locks, in front of scripted regions.
#include "client/web/cluster/transactions.h"

#include <gtest/gtest.h>

#include <chrono>
#include <nlohmann/json.hpp>
#include <set>

namespace flotilla::web {
namespace {

// Above 2^53, and odd.
constexpr client::Timestamp kStart = (uint64_t{1'800'000'000'000} << 18) + 1;
constexpr client::Timestamp kSecond = uint64_t{1000} << 18;

class LockSurveyTest : public ::testing::Test {
 protected:
  void Lock(const std::string& key, const std::string& primary, client::Timestamp start_ts) {
    locks_.push_back(
        {.key = key, .primary = primary, .start_ts = start_ts, .ttl = std::chrono::seconds(3)});
  }
  toolkit::Json Survey(const std::vector<std::string>& borders) {
    const auto scan = [this](const KeyRange& keys, size_t limit, auto done) {
      ++scans_;
      clock_.Advance(scan_time_);
      if (silent_.contains(keys.start)) return std::move(done)(absl::UnavailableError("no leader"));
      std::vector<client::LockRecord> found;
      for (const client::LockRecord& lock : locks_) {
        if (keys.Contains(lock.key) && found.size() < limit) found.push_back(lock);
      }
      std::move(done)(std::move(found));
    };
    return LocksToJson(SurveyLocks(borders, scan, clock_), kStart + 10 * kSecond);
  }

  env::ManualClock clock_;
  env::Duration scan_time_{};
  std::vector<client::LockRecord> locks_;
  std::set<std::string> silent_;
  int scans_ = 0;
};

TEST_F(LockSurveyTest, ARegionThatDoesNotAnswerIsNamedAndHidesNoOther) {
  Lock("a", "h", kStart + kSecond);
  Lock("h", "h", kStart + kSecond);
  Lock("q\xff", "r", kStart);
  Lock("r", "r", kStart);
  silent_ = {"g"};
  toolkit::Json json = Survey({"g", "p"});
  EXPECT_EQ(json["failures"].dump(), R"([{"from":"g","to":"p","error":"no leader"}])");
  EXPECT_FALSE(json.contains("cut_at"));
  EXPECT_EQ(json["locks"][1]["key"], "q\\xff");
  EXPECT_EQ(json["transactions"][0]["start_ts"], "471859200000000001");
  EXPECT_EQ(json["transactions"][0]["locks"], 2);
  EXPECT_EQ(json["transactions"][0]["expires_in_ms"], -7000);
  EXPECT_FALSE(json["transactions"][1].contains("expires_in_ms")) << "its primary was not seen";
}

TEST_F(LockSurveyTest, SaysWhereItStopsAfterTooManyLocks) {
  for (int i = 1000; i < 2000; ++i) Lock(std::to_string(i), "1000", kStart);
  EXPECT_FALSE(Survey({"15"}).contains("cut_at"));
  Lock("2000", "1000", kStart);
  toolkit::Json json = Survey({"15"});
  EXPECT_EQ(json["locks"].size(), LockSurvey::kMaxLocks);
  EXPECT_EQ(json["cut_at"], "2000");
}

TEST_F(LockSurveyTest, SaysWhereItStopsAfterTooLongATime) {
  std::vector<std::string> borders;
  for (int i = 101; i < 900; ++i) borders.push_back(std::to_string(i));
  scan_time_ = std::chrono::milliseconds(100);
  EXPECT_EQ(Survey(borders)["cut_at"], "130");
  EXPECT_EQ(scans_, 30);
}

TEST(GcToJsonTest, TimestampsAreStrings) {
  gc::v1::GetStatusResponse status;
  status.set_now(kStart + kSecond);
  status.set_txn_safe_point(kStart);
  status.add_barriers()->set_barrier_ts(kStart);
  toolkit::Json json = GcToJson(status, {});
  EXPECT_EQ(json["txn_safe_point"].dump(), R"({"ts":"471859200000000001","age_ms":1000})");
  EXPECT_EQ(json["gc_safe_point"], nullptr);
  EXPECT_EQ(json["barriers"][0]["ts"], "471859200000000001");
}

TEST(GcToJsonTest, NamesTheReaderThatHoldsGcBack) {
  gc::v1::GetStatusResponse status;
  status.set_now(kStart + 3600 * kSecond);
  status.mutable_reader()->set_timestamp(kStart);
  status.mutable_reader()->set_caller("10.0.0.7:4711");
  toolkit::Json note = GcToJson(status, {})["notes"][0];
  EXPECT_NE(note["text"].get<std::string>().find("10.0.0.7:4711"), std::string::npos);
  EXPECT_EQ(note["needs_attention"], true);
}

}  // namespace
}  // namespace flotilla::web
