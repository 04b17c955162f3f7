#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/backup/location.h"
#include "tests/memory/memory_file_system.h"

namespace flotilla::backup {
namespace {

// Like a share of SMB, it has no hard links.
class Share final : public env::FileSystem {
 public:
  using Path = const std::string&;

  absl::Status Link(Path, Path) override { return absl::UnimplementedError("no hard links"); }
  absl::Status Rename(Path from, Path to) override {
    if (const auto pause = std::exchange(before_rename, nullptr)) pause();
    return files_.Rename(from, to);
  }

  absl::Status CreateDir(Path path) override { return files_.CreateDir(path); }
  absl::StatusOr<std::vector<std::string>> List(Path dir) const override {
    return files_.List(dir);
  }
  absl::StatusOr<std::unique_ptr<env::WritableFile>> NewWritableFile(Path path) override {
    return files_.NewWritableFile(path);
  }
  absl::StatusOr<std::unique_ptr<env::ReadableFile>> NewReadableFile(Path path) const override {
    return files_.NewReadableFile(path);
  }
  absl::Status Remove(Path path) override { return files_.Remove(path); }
  absl::Status RemoveAll(Path path) override { return files_.RemoveAll(path); }
  bool Exists(Path path) const override { return files_.Exists(path); }
  absl::StatusOr<uint64_t> FileSize(Path path) const override { return files_.FileSize(path); }
  absl::StatusOr<env::DiskSpace> Space(Path path) const override { return files_.Space(path); }
  absl::Status Allocate(Path path, uint64_t bytes) override { return files_.Allocate(path, bytes); }
  absl::Status SyncDir(Path dir) override { return files_.SyncDir(dir); }
  absl::StatusOr<std::unique_ptr<env::FileLock>> Lock(Path path) override {
    return files_.Lock(path);
  }

  std::function<void()> before_rename;

 private:
  env::MemoryFileSystem files_;
};

TEST(DirectoryTest, WithoutHardLinksOnlyOneOfTwoWritersSucceeds) {
  Share share;
  const std::unique_ptr<Location> location = OpenDirectory(&share, "root");
  const auto put = [&](const char* data) {
    return location->Put("log/0", data, Location::IfExists::kFail);
  };
  share.before_rename = [&] { EXPECT_TRUE(absl::IsAlreadyExists(put("meanwhile"))); };
  EXPECT_EQ(put("first"), absl::OkStatus());
  EXPECT_TRUE(absl::IsAlreadyExists(put("later")));
  EXPECT_EQ(location->Get("log/0", 100).value(), "first");
  EXPECT_EQ(location->FilesIn("log").value().size(), 1u);
}

}  // namespace
}  // namespace flotilla::backup
