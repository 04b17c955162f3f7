#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <limits>
#include <string>
#include <vector>

#include "common/base/coding.h"
#include "flotilla/gc.pb.h"
#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

class GcCommandsTest : public ::testing::Test {
 protected:
  using Message = google::protobuf::Message;
  static constexpr uint64_t kSecond = uint64_t{1000} << 18;
  static constexpr uint64_t kNow = 1'700'000'000 * kSecond;
  static constexpr uint64_t kPoint = kNow - 600 * kSecond;

  GcCommandsTest() {
    status_.set_now(kNow);
    status_.set_supported(true);
    status_.set_automatic(true);
    status_.set_has_txn_data(true);
    status_.set_retention_ms(600'000);
    status_.set_txn_safe_point(kPoint);
    cli_.steering().on_gc = [this](std::string_view method, const Message& request,
                                   Message* response) {
      if (method.ends_with("GetStatus")) {
        response->CopyFrom(status_);
      } else if (method.ends_with("Run")) {
        runs_.push_back(static_cast<const gc::v1::RunRequest&>(request));
        status_.set_requested_point(kPoint);
        static_cast<gc::v1::RunResponse*>(response)->set_txn_safe_point(kPoint);
      } else if (method.ends_with("Resume")) {
        static_cast<gc::v1::ResumeResponse*>(response)->set_resumed(status_.tidb_since_ms() != 0);
        status_.clear_tidb_since_ms();
      } else if (method.ends_with("SetGCBarrier")) {
        const auto& asked = static_cast<const pdpb::SetGCBarrierRequest&>(request);
        pdpb::GCBarrierInfo* const barrier = status_.add_barriers();
        barrier->set_barrier_id(asked.barrier_id());
        barrier->set_barrier_ts(asked.barrier_ts());
        barrier->set_ttl_seconds(asked.ttl_seconds());
        *static_cast<pdpb::SetGCBarrierResponse*>(response)->mutable_new_barrier_info() = *barrier;
      } else if (method.ends_with("DeleteGCBarrier")) {
        const auto& id = static_cast<const pdpb::DeleteGCBarrierRequest&>(request).barrier_id();
        auto& deleted = *static_cast<pdpb::DeleteGCBarrierResponse*>(response);
        for (const pdpb::GCBarrierInfo& barrier : status_.barriers()) {
          if (barrier.barrier_id() == id) *deleted.mutable_deleted_barrier_info() = barrier;
        }
      }
      return absl::OkStatus();
    };
  }

  testing::CliHarness cli_;
  gc::v1::GetStatusResponse status_;
  std::vector<gc::v1::RunRequest> runs_;
};

TEST_F(GcCommandsTest, StatusNamesTheBarrierAndTheRangesThatHoldGcBack) {
  EXPECT_THAT(cli_.Run({"gc", "status"}).out, ::testing::HasSubstr("nothing holds"));
  cli_.Run({"gc", "barrier", "set", "backup", "--ago", "10m", "--ttl", "2h"});
  status_.set_round_point(kPoint);
  status_.set_unresolved_count(1);
  status_.add_unresolved()->set_start_key(EncodeMemcomparable("orders"));
  const std::string text = cli_.Run({"gc", "status"}).out;
  EXPECT_THAT(text, ::testing::HasSubstr("held back by barrier backup"));
  EXPECT_THAT(text, ::testing::HasSubstr("[orders, end), from region"));
  const Json json = cli_.RunJson({"gc", "status"});
  EXPECT_EQ(json["blocking_barrier"]["timestamp"], kPoint);
  EXPECT_EQ(json["blocking_barrier"]["ttl_seconds"], 7200);
  EXPECT_EQ(json["unresolved"][0]["start"], "orders");
}

TEST_F(GcCommandsTest, StatusNamesTheCallersThatHoldGcBack) {
  cli_.Run({"gc", "barrier", "set", "backup", "--ago", "1h"});
  (*status_.mutable_barrier_callers())["backup"] = "admin at 10.0.0.5:4711";
  status_.mutable_reader()->set_timestamp(kPoint);
  status_.mutable_reader()->set_store_id(4);
  status_.mutable_reader()->set_caller("10.0.0.6:4712");
  status_.mutable_application()->set_caller("10.0.0.7:4713");
  status_.mutable_application()->set_retention_ms(10'800'000);
  status_.mutable_application()->set_yields_for_ms(7'200'000);
  const std::string text = cli_.Run({"gc", "status"}).out;
  for (const char* part :
       {"set by admin at 10.0.0.5:4711", "the client at 10.0.0.6:4712", "on store 4",
        "yields to the application at 10.0.0.7:4713", "retention of 3 h", "resumes in 2 h"}) {
    EXPECT_THAT(text, ::testing::HasSubstr(part));
  }
  const Json json = cli_.RunJson({"gc", "status"});
  EXPECT_EQ(json["blocking_barrier"]["caller"], "admin at 10.0.0.5:4711");
  EXPECT_EQ(json["blocking_reader"]["timestamp_str"], std::to_string(kPoint));
  EXPECT_EQ(json["txn_safe_point_str"], std::to_string(kPoint));
  EXPECT_EQ(json["application"]["caller"], "10.0.0.7:4713");
}

TEST_F(GcCommandsTest, StatusShowsTheSuspensionForTidbAndHowToEndIt) {
  status_.set_tidb_since_ms(1'700'000'000'000);
  status_.set_tidb_servers(2);
  const std::string text = cli_.Run({"gc", "status"}).out;
  EXPECT_THAT(text, ::testing::HasSubstr("automatic GC is suspended since 2023-11-14"));
  EXPECT_THAT(text, ::testing::HasSubstr("with 2 servers; it has not begun a round yet"));
  EXPECT_EQ(cli_.RunJson({"gc", "status"})["suspended_for_tidb"], true);
  status_.set_tidb_servers(0);
  EXPECT_THAT(cli_.Run({"gc", "status"}).out, ::testing::HasSubstr("`flotilla gc resume`"));
  EXPECT_EQ(cli_.RunJson({"gc", "resume"})["resumed"], true);
  EXPECT_THAT(cli_.Run({"gc", "resume"}).out, ::testing::HasSubstr("was not suspended"));
}

TEST_F(GcCommandsTest, StatusExplainsStuckRoundsAndStoresAndWrongClocks) {
  status_.set_round_point(kPoint);
  status_.set_round_ms(300'000);
  status_.add_silent_stores(5);
  status_.add_collecting()->set_id(6);
  status_.mutable_collecting(0)->set_stalled_ms(7'200'000);
  status_.set_clock_lead_ms(int64_t{365} * 86'400'000);
  status_.set_automatic(false);
  const std::string text = cli_.Run({"gc", "status"}).out;
  for (const char* part : {"unresolved for 5 min", "do not report: 5", "store 6 has not finished",
                           "timestamps are 365 d ahead", "gc.automatic is false"}) {
    EXPECT_THAT(text, ::testing::HasSubstr(part));
  }
}

TEST_F(GcCommandsTest, TheClustersStatusNotesWhatHoldsGcBackForLong) {
  cli_.Run({"gc", "barrier", "set", "backup", "--ago", "11m"});
  EXPECT_THAT(cli_.Run({"status"}).out, ::testing::Not(::testing::HasSubstr("garbage")));
  status_.set_now(kNow + 300 * kSecond);
  EXPECT_THAT(cli_.Run({"status"}).out,
              ::testing::HasSubstr("note: garbage collection: held back by barrier backup"));
}

TEST_F(GcCommandsTest, RunWaitsForTheStoresAndRepeatsItsRequestToANewLeader) {
  int pauses = 0;
  cli_.processes().on_pause = [&] {
    if (++pauses == 1) status_.set_requested_point(0);
    if (pauses == 3) status_.set_collect_point(kPoint);
    if (pauses == 5) status_.set_collected_point(kPoint);
  };
  const testing::CliResult result = cli_.Run({"gc", "run", "--retention", "30s", "--progress"});
  EXPECT_EQ(result.code, ExitCode::kOk);
  EXPECT_EQ(pauses, 5);
  EXPECT_THAT(result.err, ::testing::HasSubstr("resolving locks"));
  ASSERT_EQ(runs_.size(), 2u);
  EXPECT_EQ(runs_[0].retention_ms(), 30'000u);
  EXPECT_TRUE(runs_[1].resume());
}

TEST_F(GcCommandsTest, ExitCodes) {
  EXPECT_EQ(cli_.Run({"gc", "run", "--wait", "5"}).code, ExitCode::kUnavailable);
  EXPECT_EQ(cli_.RunJson({"gc", "run", "--no-wait"})["done"], false);
  EXPECT_EQ(cli_.Run({"gc", "run", "--retention", "1s"}).code, ExitCode::kUsage);
  EXPECT_EQ(cli_.Run({"gc", "barrier", "delete", "none"}).code, ExitCode::kNotFound);
  EXPECT_EQ(cli_.Run({"gc", "barrier", "set", "b", "--ttl", "5", "--forever"}).code,
            ExitCode::kUsage);
}

TEST_F(GcCommandsTest, BarriersAreListed) {
  cli_.Run({"gc", "barrier", "set", "audit", "--at", std::to_string(kNow - 1), "--forever"});
  EXPECT_EQ(status_.barriers(0).ttl_seconds(), std::numeric_limits<int64_t>::max());
  EXPECT_THAT(cli_.Run({"gc", "barrier", "list"}).out, ::testing::ContainsRegex("audit.*never"));
  EXPECT_EQ(cli_.RunJson({"gc", "barrier", "list"})["barriers"][0]["timestamp"], kNow - 1);
}

TEST_F(GcCommandsTest, ABarrierIsNamedAsItIsListed) {
  cli_.Run({"gc", "barrier", "set", R"(CORP\\backup)"});
  EXPECT_EQ(status_.barriers(0).barrier_id(), R"(CORP\backup)");
  EXPECT_THAT(cli_.Run({"gc", "barrier", "list"}).out, ::testing::HasSubstr(R"(CORP\\backup)"));
  EXPECT_THAT(cli_.Run({"gc", "barrier", "delete", R"(CORP\\backup)"}).out,
              ::testing::HasSubstr(R"(deleted barrier CORP\\backup)"));
}

}  // namespace
}  // namespace flotilla::cli
