// Large batches are sorted before they are written. That must not change what they do.
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>

#include "common/env/random.h"
#include "tests/common/engine/engine_under_test.h"

namespace flotilla::engine {
namespace {

using FamilyContents = std::map<std::pair<ColumnFamily, std::string>, std::string>;

FamilyContents ContentsOfFamilies(const KvEngine& engine) {
  FamilyContents contents;
  for (int number = 0; number < kColumnFamilyCount; ++number) {
    const auto family = static_cast<ColumnFamily>(number);
    const auto it = engine.NewIterator(family);
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      contents[{family, std::string(it->key())}] = it->value();
    }
  }
  return contents;
}

TEST(SortedBatchTest, TheLastMutationOfEachKeyCounts) {
  const auto subject = NewRocksEngineUnderTest("sorted_batch");
  env::Random random(1);
  FamilyContents expected;
  for (int round = 0; round < 40; ++round) {
    const auto batch = subject->engine().NewBatch();
    for (int i = 0; i < 300; ++i) {
      const auto family = static_cast<ColumnFamily>(random.Uniform(kColumnFamilyCount));
      const std::string key = std::to_string(random.Uniform(40));
      if (round % 4 == 3 && i == 150) {
        batch->DeleteRange(family, {"2", "3"});
        expected.erase(expected.lower_bound({family, "2"}), expected.lower_bound({family, "3"}));
      } else if (random.Uniform(3) == 0) {
        batch->Delete(family, key);
        expected.erase({family, key});
      } else {
        // An empty value is no deletion.
        batch->Put(family, key, expected[{family, key}] = i % 10 == 0 ? "" : std::to_string(i));
      }
    }
    ASSERT_TRUE(subject->engine().Write(*batch).ok());
    ASSERT_EQ(ContentsOfFamilies(subject->engine()), expected) << "round " << round;
  }
}

}  // namespace
}  // namespace flotilla::engine
