// Plain and encrypted files must be judged alike, and by what the disk holds.
#include "common/engine/rocks_verify.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <sys/resource.h>

#include <filesystem>

#include "common/base/check.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"
#include "common/env/posix_file_system.h"

namespace flotilla::engine {
namespace {

class RocksVerifyTest : public ::testing::TestWithParam<bool> {
 protected:
  RocksVerifyTest() {
    const crypt::DataKeyPtr key = crypt::NewDataKey(0);
    keys_.Set({key}, key->id);
    options_.keys = GetParam() ? &keys_ : nullptr;
    options_.compression = options_.bottommost_compression = "none";
    CHECK_OK(files_.RemoveAll(dir_));
  }
  ~RocksVerifyTest() override { CHECK_OK(files_.RemoveAll(dir_)); }

  // Writes a table and a blob file.
  std::unique_ptr<RocksKvEngine> OpenAndPut(const std::string& key) {
    auto engine = RocksKvEngine::Open(dir_, options_).value();
    const auto batch = engine->NewBatch();
    batch->Put(ColumnFamily::kDefault, key, std::string(300'000, 'v'));
    CHECK_OK(engine->Write(*batch));
    CHECK_OK(engine->Flush());
    return engine;
  }
  std::string Content(const std::string& path) { return env::ReadFile(files_, path, kMiB).value(); }
  std::string Manifest() {
    const std::string line = Content(dir_ + "/CURRENT");
    return dir_ + "/" + line.substr(0, line.size() - 1);
  }
  static uint64_t BytesFromDisk() {
    rusage usage{};
    CHECK(getrusage(RUSAGE_THREAD, &usage) == 0);
    return static_cast<uint64_t>(usage.ru_inblock) * 512;
  }

  // The temporary directory may be in memory, so this is in the build folder.
  const std::string dir_ = std::filesystem::read_symlink("/proc/self/exe").string() + ".verified";
  env::PosixFileSystem files_;
  crypt::Keyring keys_;
  RocksKvOptions options_;
};

TEST_P(RocksVerifyTest, CachedFilesAreReadFromTheDisk) {
  const auto engine = OpenAndPut(std::string(10'000, 'k'));
  std::vector<DataFile> files;
  ListDataFiles(engine->db(), engine->handle(ColumnFamily::kDefault), files);
  ASSERT_EQ(files.size(), 2U);
  for (const DataFile& file : files) {
    Content(dir_ + "/" + file.Name());
    const uint64_t before = BytesFromDisk();
    CHECK_OK(VerifyDataFile(engine->db(), file, [](uint64_t) { return true; }));
    EXPECT_GE(BytesFromDisk() - before, file.size_bytes) << file.Name();
  }
  Content(Manifest());
  const uint64_t before = BytesFromDisk();
  CHECK_OK(VerifyRecordFiles(engine->db().GetEnv(), dir_));
  EXPECT_GE(BytesFromDisk() - before, 20'000U);
}

TEST_P(RocksVerifyTest, ZerosAfterTheManifestLookLikeACrash) {
  for (const size_t zeros : {1U, 6U, 7U, 100U, 4096U, 32'768U, 100'000U}) {
    // Long keys make the manifest grow over several blocks.
    const std::string key = std::to_string(zeros) + std::string(5000, 'k');
    OpenAndPut(key);
    std::filesystem::resize_file(Manifest(), std::filesystem::file_size(Manifest()) + zeros);
    const auto engine = RocksKvEngine::Open(dir_, options_);
    ASSERT_TRUE(engine.ok()) << zeros << ": " << engine.status();
    EXPECT_TRUE((*engine)->Get(ColumnFamily::kDefault, key).value().has_value()) << zeros;
  }
}

TEST_P(RocksVerifyTest, ZerosDoNotExcuseADamagedRecordBeforeThem) {
  OpenAndPut("key");
  std::string content = Content(Manifest());
  content[content.size() - 3] ^= 1;
  CHECK_OK(env::WriteFileAtomically(files_, Manifest(), content + std::string(40'000, '\0')));
  EXPECT_TRUE(absl::IsDataLoss(RocksKvEngine::Open(dir_, options_).status()));
}

TEST_P(RocksVerifyTest, ValidRecordsMayHaveZerosAsTheirCiphertext) {
  std::string records;
  const auto engine = OpenAndPut("key");
  ASSERT_TRUE(rocksdb::ReadFileToString(engine->db().GetEnv(), Manifest(), &records).ok());
  std::string decrypted = records + "(noise)";
  RestoreUnwrittenHeader(std::string(decrypted.size(), '\0'), decrypted.data());
  EXPECT_EQ(decrypted, records + std::string(7, '\0'));
}

INSTANTIATE_TEST_SUITE_P(Encrypted, RocksVerifyTest, ::testing::Bool());

}  // namespace
}  // namespace flotilla::engine
