#include "client/backup/archive.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/client/backup/memory_location.h"

namespace flotilla::backup {
namespace {

using ::testing::HasSubstr;

class ArchiveTest : public ::testing::Test {
 protected:
  // `key` fills a key; 0: none.
  Archive Open(char key = 0) {
    std::optional<Cipher> cipher;
    if (key != 0) cipher = Cipher::FromKeyFile(std::string(32, key)).value();
    return {"there", std::make_unique<MemoryLocation>(&files_, &deletions_left_), cipher};
  }

  // A backup of one part with the rows `all`. With a `parent` it stores only `changes`.
  Manifest Plan(const Archive& archive, const std::vector<Row>& all,
                const Manifest* parent = nullptr, const std::vector<Row>& changes = {}) {
    Manifest manifest;
    manifest.summary.set_format(kFormat);
    manifest.summary.set_id(NewBackupId(now_ms_ += 1000, 7));
    manifest.summary.set_key_id(archive.key_id());
    v1::KeySet& set = *manifest.contents.add_sets();
    set.set_keyspace("secret_keyspace");
    v1::Part& part = *set.add_parts();
    if (parent != nullptr) {
      manifest.summary.add_needs(parent->summary.id());
      *part.mutable_files() = parent->contents.sets(0).parts(0).files();
    }
    std::string bytes;
    for (const Row& row : all) AddRow(*part.mutable_sums(), row, 0);
    for (const Row& row : parent != nullptr ? changes : all) PutRow(bytes, row);
    *part.add_files() =
        archive.WriteFile(manifest.summary.id(), env::Random::SystemSeed(), Compress(bytes))
            .value();
    return manifest;
  }
  Manifest Store(const Archive& archive) {
    Manifest manifest = Plan(archive, rows_);
    EXPECT_TRUE(archive.Finish(manifest).ok());
    return manifest;
  }

  static absl::Status Verify(const Archive& archive) {
    const absl::StatusOr<Manifest> manifest = archive.Read("");
    if (!manifest.ok()) return manifest.status();
    uint64_t rows = 0;
    return RunInline([&](Runtime& runtime) { return archive.Verify(runtime, *manifest, 1, rows); });
  }

  const std::vector<Row> rows_ = {{"a", "1"}, {"b", "secret value", 5}, {"c", ""}};
  Files files_;
  int deletions_left_ = 1000;
  int64_t now_ms_ = 1'800'000'000'000;
};

TEST_F(ArchiveTest, EveryFlippedBitAndEveryTruncationIsNamed) {
  for (const char key : {'\0', 'k'}) {
    files_.clear();
    const Archive archive = Open(key);
    Store(archive);
    ASSERT_TRUE(Verify(archive).ok());
    for (auto& [path, data] : files_) {
      const std::string whole = data;
      for (size_t i = 0; i < whole.size(); ++i) {
        data[i] = static_cast<char>(data[i] ^ (1 << i % 8));
        ASSERT_THAT(Verify(archive).ToString(), HasSubstr("DATA_LOSS: there/" + path)) << i;
        data.resize(i);
        ASSERT_THAT(Verify(archive).ToString(), HasSubstr("DATA_LOSS: there/" + path)) << i;
        data = whole;
      }
    }
  }
}

TEST_F(ArchiveTest, AMissingFileIsNamedAndKeepsABackupFromBeingFinished) {
  const Archive archive = Open();
  const Manifest manifest = Plan(archive, rows_);
  files_.clear();
  EXPECT_THAT(archive.Finish(manifest).ToString(), HasSubstr(".rows is damaged: it is missing"));
  EXPECT_TRUE(absl::IsNotFound(archive.Read("").status()));
}

TEST_F(ArchiveTest, RowsThatAreNotThoseOfTheStoreAreRejected) {
  const Archive archive = Open();
  Manifest manifest = Plan(archive, rows_);
  manifest.contents.mutable_sets(0)->mutable_parts(0)->mutable_sums()->set_expiries(1);
  ASSERT_TRUE(archive.Finish(manifest).ok());
  EXPECT_THAT(Verify(archive).ToString(), HasSubstr("not those that the store has read"));
}

TEST_F(ArchiveTest, AnEncryptedBackupIsListedWithoutItsKeyAndShowsNothingElse) {
  Store(Open('k'));
  for (const auto& [path, data] : files_) EXPECT_EQ(data.find("secret"), data.npos) << path;
  EXPECT_TRUE(Open().List().value().at(0).summary.ok());
  EXPECT_THAT(Verify(Open()).ToString(), HasSubstr("give its key with --key-file"));
  EXPECT_THAT(Verify(Open('w')).ToString(), HasSubstr("is encrypted with another key"));
  // Otherwise write access to the location would be enough to forge a backup.
  Store(Open());
  EXPECT_THAT(Verify(Open('k')).ToString(), HasSubstr("is not encrypted"));
}

TEST_F(ArchiveTest, LaterFilesOverrideAndDeleteAndKeepTheirParent) {
  const Archive archive = Open();
  const Manifest full = Store(archive);
  const std::vector<Row> now = {{"a", "2"}, {"aa", "new"}, {"c", ""}};
  const Manifest more =
      Plan(archive, now, &full, {now[0], now[1], {.key = "b", .is_deleted = true}});
  ASSERT_TRUE(archive.SaveUnfinished(more).ok());
  EXPECT_THAT(archive.Delete(full.summary.id()).ToString(), HasSubstr("delete that one first"));
  ASSERT_TRUE(archive.Finish(more).ok());
  const v1::KeySet& set = more.contents.sets(0);
  EXPECT_TRUE(archive.ReadPart(set, set.parts(0)).value().rows == now);
  EXPECT_THAT(archive.Delete(full.summary.id()).ToString(), HasSubstr("delete that one first"));
  EXPECT_TRUE(archive.Delete(more.summary.id()).ok());
  EXPECT_TRUE(Verify(archive).ok());
}

TEST_F(ArchiveTest, FinishingRemovesLeftoversAndHappensOnce) {
  const Archive archive = Open();
  const Manifest manifest = Plan(archive, rows_);
  ASSERT_TRUE(archive.SaveUnfinished(manifest).ok());
  ASSERT_TRUE(
      archive.WriteFile(manifest.summary.id(), env::Random::SystemSeed(), Compress("abandoned"))
          .ok());
  EXPECT_FALSE(archive.List().value().at(0).is_complete);
  ASSERT_TRUE(archive.Finish(manifest).ok());
  EXPECT_EQ(files_.size(), 2u);
  EXPECT_TRUE(absl::IsAlreadyExists(archive.Finish(manifest)));
}

TEST_F(ArchiveTest, AnInterruptedDeletionLeavesAWholeBackupOrNoneAndSparesOtherFolders) {
  const Files others = {{"photos/manifest.jsonl", "mine"}};
  for (int deletions = 0; deletions < 3; ++deletions) {
    files_ = others;
    const Archive archive = Open();
    const std::string id = Store(archive).summary.id();
    deletions_left_ = deletions;
    EXPECT_FALSE(archive.Delete(id).ok());
    EXPECT_TRUE(Verify(archive).ok() || absl::IsNotFound(Verify(archive)));
    deletions_left_ = 1000;
    EXPECT_TRUE(archive.Delete(id).ok());
    EXPECT_TRUE(absl::IsNotFound(archive.Delete("photos")));
    EXPECT_EQ(files_, others);
  }
}

TEST_F(ArchiveTest, ALaterFormatIsRefusedByName) {
  const Archive archive = Open();
  Manifest manifest = Plan(archive, rows_);
  manifest.summary.set_format(kFormat + 1);
  ASSERT_TRUE(archive.Finish(manifest).ok());
  EXPECT_THAT(Verify(archive).ToString(), HasSubstr("has the format 2"));
}

TEST(CipherTest, AKeyFileIsReadAsToolsAndEditorsWriteIt) {
  const std::string id = Cipher::FromKeyFile(std::string(32, '\xaa')).value().key_id();
  const std::string hex(64, 'a');
  for (const std::string& text : {hex, hex + "\r\n", "\xef\xbb\xbf" + std::string(64, 'A') + "\n\n",
                                  std::string(42, 'q') + "o=\n"}) {
    EXPECT_EQ(Cipher::FromKeyFile(text).value().key_id(), id) << text;
  }
  for (const std::string& text : {std::string(), hex.substr(2), hex + "aa"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(Cipher::FromKeyFile(text).status())) << text;
  }
}

TEST(CipherTest, AFileCannotStandInForAnother) {
  const Cipher cipher = Cipher::FromKeyFile(std::string(32, 'k')).value();
  const std::string sealed = cipher.Encrypt("rows", "one");
  EXPECT_NE(sealed, cipher.Encrypt("rows", "one"));
  EXPECT_EQ(cipher.Decrypt(sealed, "one").value(), "rows");
  EXPECT_TRUE(absl::IsDataLoss(cipher.Decrypt(sealed, "other").status()));
}

}  // namespace
}  // namespace flotilla::backup
