// How a restore sends its rows, against the fake cluster.
#include <gtest/gtest.h>

#include <algorithm>

#include "client/backup/cluster_keys.h"
#include "client/backup/thread_runtime.h"
#include "tests/client/cli/cli_harness.h"
#include "tests/client/fake/oversized_write.h"

namespace flotilla::cli {
namespace {

TEST(RestoreRowsTest, AnOversizedWriteIsDividedWhereverItIsRefused) {
  testing::CliHarness cli(client::KeyCodec::V1());
  testing::FakeSession session(&cli.cluster(), {}, &cli.probe(), nullptr);
  const env::SystemClock clock;
  backup::ThreadRuntime runtime(&clock, /*threads=*/0);
  const backup::ClusterKeys keys(
      &runtime, (*session.key_sets())->Open(client::KeyCodec::V1(), /*is_transactional=*/false));
  const std::string value(100'000, 'v');
  const std::vector<backup::Row> rows = {{"a", value}, {"b", value}};
  backup::ImportLimits limits;
  for (const client::testing::Script& refusal : client::testing::OversizedWrites()) {
    cli.cluster().ClearRequests();
    cli.cluster().AddScript(0, refusal);
    EXPECT_EQ(runtime.Run(keys.Import(rows, "", {}, limits)), absl::OkStatus());
    EXPECT_EQ(cli.cluster().requests().size(), 3u) << "both rows, then each alone";
    // A single row cannot be divided.
    cli.cluster().AddScript(0, refusal);
    EXPECT_TRUE(absl::IsInvalidArgument(
        runtime.Run(keys.Import(std::span(rows).first(1), "", {}, limits))));
  }
}

TEST(RestoreRowsTest, AfterALargeRequestWasTooSlowTheRowsGoInSmallOnes) {
  testing::CliHarness cli(client::KeyCodec::V1());
  client::ClientOptions options;
  options.retry_budget = {};
  testing::FakeSession session(&cli.cluster(), options, &cli.probe(), nullptr);
  const env::SystemClock clock;
  backup::ThreadRuntime runtime(&clock, /*threads=*/0);
  const backup::ClusterKeys keys(
      &runtime, (*session.key_sets())->Open(client::KeyCodec::V1(), /*is_transactional=*/false));
  const std::string value(30'000, 'v');
  const std::string names = "abcdefghijkl";
  std::vector<backup::Row> rows;
  for (const char& name : names) rows.push_back({{&name, 1}, value});
  backup::ImportLimits limits{.entry_bytes = 8 << 20, .table_bytes = 8 << 20};
  EXPECT_EQ(runtime.Run(keys.Import(rows, "", {}, limits)), absl::OkStatus());
  EXPECT_EQ(cli.cluster().requests().size(), 1u);
  client::testing::Script too_slow;
  too_slow.rpc_error = absl::DeadlineExceededError("no answer");
  cli.cluster().ClearRequests();
  cli.cluster().AddScript(0, too_slow);
  EXPECT_EQ(runtime.Run(keys.Import(rows, "", {}, limits)), absl::OkStatus());
  EXPECT_EQ(std::ranges::count(cli.cluster().requests(), "Import@1"), 3);
  EXPECT_EQ(limits.table_bytes, 0u);
}

}  // namespace
}  // namespace flotilla::cli
