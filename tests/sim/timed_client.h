// A simulated cluster with default limits, and one client whose calls are timed.
#ifndef FLOTILLA_TESTS_SIM_TIMED_CLIENT_H_
#define FLOTILLA_TESTS_SIM_TIMED_CLIENT_H_

#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "common/base/log.h"
#include "tests/sim/cluster.h"

namespace flotilla::sim {

class TimedClientTest : public ::testing::Test {
 protected:
  static Plan PlanIn(const std::string& zone) {
    Plan plan = Plan::WithDefaults(1);
    plan.client.library.zone = zone;
    return plan;
  }
  explicit TimedClientTest(const Plan& plan = PlanIn("")) : cluster_(plan) {}

  void SetUp() override {
    CHECK_OK(base::SetLogLevel("error"));
    ASSERT_TRUE(cluster_.Start().ok());
    cluster_.world().RunFor(std::chrono::seconds(20));
  }

  // Sets `took_ms_`.
  absl::Status Time(const auto& start) {
    std::optional<absl::Status> result;
    const env::Instant began = cluster_.world().now();
    start([&](absl::Status status) { result = std::move(status); });
    CHECK(cluster_.world().RunUntil([&] { return result.has_value(); }, std::chrono::seconds(60)));
    took_ms_ = env::Millis(cluster_.world().now() - began);
    return *result;
  }
  absl::Status Put(const std::string& value, std::chrono::milliseconds timeout = {}) {
    return Time([&](auto done) { raw().PutAsync("k", value, {.timeout = timeout}, done); });
  }
  std::string Get() {
    std::string found;
    CHECK_OK(Time([&](auto done) {
      raw().GetAsync("k", {}, [&found, done](const auto& value) {
        if (value.ok()) found = value->value_or("nothing");
        done(value.status());
      });
    }));
    return found;
  }
  client::RawClient& raw() { return cluster_.clients().front()->raw(); }
  StoreNode& Leader() {
    return *cluster_.StoreOf(StoreId(cluster_.Led().front()->self.store_id()));
  }
  void FreezePd() {
    for (auto& member : cluster_.pd()) member->scheduler().Pause();
  }

  Cluster cluster_;
  int64_t took_ms_ = 0;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_TIMED_CLIENT_H_
