#include "store/directory/file_writer.h"

#include <gtest/gtest.h>

#include "tests/memory/memory_file_system.h"

namespace flotilla::store {
namespace {

class FileWriterTest : public ::testing::Test {
 protected:
  std::string Read(const std::string& path) const {
    return env::ReadFile(files_, path, 100).value_or("nothing");
  }

  env::MemoryFileSystem files_;
  env::ManualClock clock_;
};

TEST_F(FileWriterTest, WritesTheNewestContents) {
  ASSERT_TRUE(files_.CreateDir("data").ok());
  FileWriter writer(&files_, &clock_);
  writer.Write("data/a", "old");
  writer.Write("data/a", "new");
  writer.Write("data/b", "other");
  EXPECT_EQ(Read("data/a"), "nothing") << "the caller does not write";
  EXPECT_FALSE(writer.RunOnce());
  EXPECT_EQ(Read("data/a"), "new");
  EXPECT_EQ(Read("data/b"), "other");
  EXPECT_FALSE(writer.next_deadline().has_value());
}

TEST_F(FileWriterTest, RetriesAfterAFailure) {
  FileWriter writer(&files_, &clock_);
  writer.Write("data/a", "old");
  writer.RunOnce();
  EXPECT_EQ(writer.next_deadline(), clock_.Now() + FileWriter::kRetryInterval);
  ASSERT_TRUE(files_.CreateDir("data").ok());
  writer.RunOnce();
  EXPECT_EQ(Read("data/a"), "old");
  EXPECT_FALSE(writer.next_deadline().has_value());
}

TEST_F(FileWriterTest, AStopWritesWhatWaits) {
  ASSERT_TRUE(files_.CreateDir("data").ok());
  { FileWriter(&files_, &clock_).Write("data/a", "last"); }
  EXPECT_EQ(Read("data/a"), "last");
}

}  // namespace
}  // namespace flotilla::store
