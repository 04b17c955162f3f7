// The commands for key groups.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

TEST(GroupCommandsTest, WriteAndGet) {
  testing::CliHarness cli(client::KeyCodec::V2(KeyspaceId(7), 1, ":"));
  EXPECT_EQ(
      cli.Run({"kv", "group-write", "--put", "g:a", "[1,2]", "--put", "g:b", "", "--ttl", "1m"})
          .code,
      ExitCode::kOk);
  EXPECT_EQ(cli.Run({"kv", "ttl", "g:b"}).out, "60 s\n");
  EXPECT_EQ(cli.Run({"kv", "group-get", "g:a", "g:b", "g:c"}).out, "g:a\t[1,2]\ng:b\t\n");
  const testing::CliResult refused =
      cli.Run({"kv", "group-write", "--expect", "g:b", "", "--absent", "g:a", "--delete", "g:b"});
  EXPECT_EQ(refused.code, ExitCode::kNotSwapped);
  EXPECT_EQ(refused.out, "not written: g:a holds [1,2]\n");
  EXPECT_EQ(cli.RunJson({"kv", "group-write", "--expect", "g:b", "", "--delete", "g:b"}).dump(),
            R"({"written":true})");
  EXPECT_EQ(cli.RunJson({"kv", "group-get", "g:b"}).dump(),
            R"({"values":[{"key":"g:b","found":false}]})");
  EXPECT_THAT(cli.Run({"kv", "group-get", "g:a", "h:a"}).err,
              ::testing::HasSubstr("different groups"));
  EXPECT_EQ(cli.Run({"kv", "group-write", "--absent", "g:a"}).code, ExitCode::kUsage);
  EXPECT_EQ(cli.Run({"kv", "group-write", "--put", "g:a"}).code, ExitCode::kUsage);
  EXPECT_NE(cli.Run({"kv", "group-write", "--put", "g:a", "1", "--delete", "g:a"}).code,
            ExitCode::kOk);
}

TEST(GroupCommandsTest, AKeyspaceDeclaresItsGroups) {
  testing::CliHarness cli;
  EXPECT_EQ(
      cli.RunJson({"keyspace", "create", "a", "--group-separator", "\\0"}).at("config").dump(),
      R"({"group-separator":"\u0000"})");
  const Json ring =
      cli.RunJson({"keyspace", "create", "b", "--group-separator", ":", "--partitioning", "hash"});
  EXPECT_EQ(ring.at("config").at("partitioning").get<std::string>(), "hash-group");
  EXPECT_THAT(cli.Run({"keyspace", "list"}).out,
              ::testing::HasSubstr("hash, 64 arcs, groups up to \":\""));
  EXPECT_EQ(cli.Run({"keyspace", "create", "c", "--group-separator", "\\xff"}).code,
            ExitCode::kUsage);
}

}  // namespace
}  // namespace flotilla::cli
