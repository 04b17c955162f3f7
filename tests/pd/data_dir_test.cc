#include "pd/data_dir.h"

#include <gtest/gtest.h>

#include "tests/memory/memory_file_system.h"

namespace flotilla::pd {
namespace {

MemberList ListOf(const std::vector<std::string>& names, const std::string& self,
                  const std::string& host = "h") {
  std::vector<Member> members;
  int port = 1;
  for (const std::string& name : names) {
    members.push_back({name, host + ":" + std::to_string(port++), MemberId(name)});
  }
  return MemberList(std::move(members), self);
}

TEST(DataDirTest, BelongsToItsMemberForEver) {
  env::MemoryFileSystem files;
  const MemberList members = ListOf({"a", "b", "c"}, "a");
  ASSERT_TRUE(DataDir::Open(files, "data", members).ok());
  EXPECT_TRUE(DataDir::Open(files, "data", members).ok());
  // A member may move; the order of the list says nothing.
  EXPECT_TRUE(DataDir::Open(files, "data", ListOf({"c", "a", "b"}, "a", "other")).ok());
  const auto other_member = DataDir::Open(files, "data", ListOf({"a", "b", "c"}, "b"));
  EXPECT_EQ(other_member.status().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_NE(other_member.status().message().find("data belongs to member a, this is member b"),
            std::string::npos)
      << other_member.status();
}

TEST(DataDirTest, FoundersCountWhileTheClusterIsFounded) {
  env::MemoryFileSystem files;
  const auto dir = DataDir::Open(files, "data", ListOf({"a", "b", "c"}, "a"));
  ASSERT_TRUE(dir.ok()) << dir.status();
  EXPECT_EQ((*dir)->joined_as(), PeerId());
  EXPECT_TRUE((*dir)->CheckFounders(ListOf({"c", "b", "a"}, "a")).ok());
  const absl::Status others = (*dir)->CheckFounders(ListOf({"a", "x", "y"}, "a"));
  EXPECT_EQ(others.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_NE(others.message().find("a new cluster of a,b,c, initial-cluster names a,x,y"),
            std::string::npos)
      << others;
}

TEST(DataDirTest, WhoJoinedKeepsItsIdWhateverTheOptionsSay) {
  env::MemoryFileSystem files;
  ASSERT_TRUE(DataDir::Open(files, "data", ListOf({"d"}, "d"), PeerId(77)).ok());
  for (const PeerId joins_as : {PeerId(), PeerId(78)}) {
    const auto dir = DataDir::Open(files, "data", ListOf({"a", "b", "d"}, "d"), joins_as);
    ASSERT_TRUE(dir.ok()) << dir.status();
    EXPECT_EQ((*dir)->joined_as(), PeerId(77));
    EXPECT_TRUE((*dir)->CheckFounders(ListOf({"a", "b", "d"}, "d")).ok());
  }
}

TEST(DataDirTest, ADamagedIdentityIsRefused) {
  env::MemoryFileSystem files;
  for (const char* identity : {"", "format 2\nmember a\nof a\n", "format 1\nmember a\njoined x\n",
                               "format 1\na\nof a\n"}) {
    ASSERT_TRUE(files.CreateDir("data").ok());
    ASSERT_TRUE(env::WriteFileAtomically(files, "data/IDENTITY", identity).ok());
    EXPECT_TRUE(absl::IsDataLoss(DataDir::Open(files, "data", ListOf({"a"}, "a")).status()))
        << identity;
  }
}

// Release 0.1.0 compares all that stands after "member " with its name, and so refuses it.
TEST(DataDirTest, OlderReleasesAreRefusedOnceTheClustersVersionIsRaised) {
  env::MemoryFileSystem files;
  const MemberList members = ListOf({"a", "b", "c"}, "a");
  const auto identity = [&files] { return *env::ReadFile(files, "data/IDENTITY", 1000); };
  {
    const auto dir = DataDir::Open(files, "data", members);
    ASSERT_TRUE(dir.ok()) << dir.status();
    EXPECT_EQ((*dir)->required(), std::nullopt);
    ASSERT_TRUE((*dir)->Require(files, Release(0, 2, 0)).ok());
    EXPECT_EQ(identity(), "format 1\nmember a of release 0.2.0 or later\nof a,b,c\n");
  }
  {
    const auto again = DataDir::Open(files, "data", members);
    ASSERT_TRUE(again.ok()) << again.status();
    EXPECT_TRUE((*again)->CheckFounders(members).ok());
    EXPECT_EQ((*again)->required(), Release(0, 2, 0));
    ASSERT_TRUE((*again)->Require(files, Release(99, 0, 0)).ok());
  }
  const absl::Status refused = DataDir::Open(files, "data", members).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
  EXPECT_NE(refused.message().find("of member a needs release 99.0.0 or later"), std::string::npos)
      << refused;
}

TEST(DataDirTest, OneProcessAtATime) {
  env::MemoryFileSystem files;
  const MemberList members = ListOf({"a"}, "a");
  auto first = DataDir::Open(files, "data", members);
  ASSERT_TRUE(first.ok());
  const auto second = DataDir::Open(files, "data", members);
  EXPECT_EQ(second.status().code(), absl::StatusCode::kUnavailable);
  EXPECT_NE(second.status().message().find("in use by another process"), std::string::npos);
  first->reset();
  EXPECT_TRUE(DataDir::Open(files, "data", members).ok());
}

TEST(DataDirTest, DataWithoutIdentityAreNotTaken) {
  env::MemoryFileSystem files;
  ASSERT_TRUE(files.CreateDir("data/log").ok());
  EXPECT_EQ(DataDir::Open(files, "data", ListOf({"a"}, "a")).status().code(),
            absl::StatusCode::kFailedPrecondition);
}

}  // namespace
}  // namespace flotilla::pd
