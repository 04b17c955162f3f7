// Split keys in keyspaces with groups.
#include "store/split/key_groups.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "common/errors/errors.h"
#include "store/split/load_splitter.h"
#include "tests/store/fake_pd.h"
#include "tests/store/kv/direct_region.h"

namespace flotilla::store {
namespace {

class KeyGroupsTest : public ::testing::Test {
 protected:
  KeyGroupsTest() { pd_.keyspaces[1] = {{"group-separator", "::"}}; }

  std::string Key(char keyspace, const std::string& key, char mode = 'r') const {
    return codec_.Encode(std::string{mode, 0, 0, keyspace} + key);
  }
  absl::Status Check(std::vector<std::string> keys) {
    absl::Status result = absl::UnknownError("no answer");
    groups_.CheckSplit(std::move(keys),
                       [&result](const auto& checked) { result = checked.status(); });
    return result;
  }

  const KeyCodec codec_{ApiVersion::kV2};
  FakePd pd_;
  env::ManualClock clock_;
  KeyGroups groups_{&codec_, &pd_, &clock_};
};

TEST_F(KeyGroupsTest, OnlyKeysInsideAGroupAreRefused) {
  EXPECT_TRUE(Check({Key(0, "a::b"), Key(1, ""), Key(1, "a"), Key(1, "a:"), Key(1, "a::"),
                     Key(2, "a::b"), Key(1, "a::b", 'x')})
                  .ok());
  const absl::Status inside = Check({Key(0, "a"), Key(1, "a::b::")});
  EXPECT_TRUE(errors::Is(inside, errors::kSplitInsideGroup));
  EXPECT_THAT(inside.ToString(), ::testing::HasSubstr("split at \"a::\""));
  EXPECT_EQ(groups_.BoundaryBefore(Key(1, "a::b::")), Key(1, "a::"));
}

TEST_F(KeyGroupsTest, NoSplitPassesWithoutKnowingTheKeyspace) {
  pd_.down = absl::UnavailableError("no PD");
  EXPECT_TRUE(absl::IsUnavailable(Check({Key(1, "a::b")})));
  pd_.down = absl::OkStatus();
  EXPECT_TRUE(Check({Key(2, "a::b")}).ok());
  pd_.keyspaces[2] = pd_.keyspaces[1];
  EXPECT_TRUE(errors::Is(Check({Key(2, "a::b")}), errors::kSplitInsideGroup))
      << "it was created since";
}

TEST_F(KeyGroupsTest, LoadIsDividedBetweenGroups) {
  ASSERT_TRUE(Check({Key(1, "a")}).ok());
  RefusingSplitter splitter;
  metrics::Registry metrics;
  LoadSplitter load(&splitter, &groups_, &clock_, {.requests = 3000}, &metrics);
  const auto view = std::make_shared<const RegionView>(
      RegionView{Region(metapb::Region()), metapb::Peer(), std::make_shared<PublishedPeer>()});
  std::vector<LoadSample> samples(100);
  for (size_t i = 0; i < samples.size(); ++i)
    samples[i].key = Key(1, "a::" + std::to_string(i % 10));
  load.OnHot(view, {.requests = 5000}, samples);
  EXPECT_TRUE(splitter.keys.empty());
  ASSERT_EQ(load.HotKeys().size(), 1u);
  EXPECT_EQ(load.HotKeys()[0].key(), Key(1, "a::"));
  for (size_t i = 0; i < samples.size(); i += 3)
    samples[i].key = Key(1, "b::" + std::to_string(i % 10));
  load.OnHot(view, {.requests = 5000}, samples);
  EXPECT_EQ(splitter.keys, std::vector<std::string>{Key(1, "b::")});
}

}  // namespace
}  // namespace flotilla::store
