// Region boundaries of transactional keys on the command line.
#include <gtest/gtest.h>

#include <string>

#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

TEST(TxnRegionsTest, BoundariesAreShownAsTheUsersKeys) {
  const client::KeyCodec txn = client::KeyCodec::TxnV2(KeyspaceId(7));
  testing::CliHarness cli;
  cli.cluster().SplitAt({txn.ToRequestKey("orders")});
  const Json regions = cli.RunJson({"region", "list", "--all"}).at("regions");
  EXPECT_EQ(regions.back().at("start_key").get<std::string>(), "txn:orders");
}

TEST(TxnRegionsTest, KeysOfATransactionalClusterAreEncoded) {
  testing::CliHarness cli(client::KeyCodec::TxnV1());
  cli.RunJson({"--api-version", "1", "--transactional", "region", "split", "m"});
  const Json region = cli.RunJson({"--api-version", "1", "--transactional", "region", "key", "n"});
  EXPECT_EQ(region.at("start_key").get<std::string>(), "m");
  EXPECT_EQ(region.at("start_region_key_hex").get<std::string>(), "6d00000000000000f8");
}

}  // namespace
}  // namespace flotilla::cli
