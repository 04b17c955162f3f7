// Damages each block of each file of a data engine, or fails its reads, and runs every reader. Each
// answer must be right or an error.
#include <gtest/gtest.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>

#include <iostream>
#include <set>

#include "absl/strings/str_join.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/crypt/encrypted_file_system.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"
#include "common/engine/rocks_status.h"
#include "common/engine/rocks_verify.h"
#include "common/env/posix_file_system.h"
#include "tests/damage/damage.h"
#include "tests/damage/sample.h"

namespace flotilla::damage {
namespace {

using engine::ColumnFamily;

constexpr ColumnFamily kFamilies[] = {ColumnFamily::kDefault, ColumnFamily::kLock,
                                      ColumnFamily::kWrite, ColumnFamily::kMeta};
constexpr int kLastLevel = 6;

// What came of one damage.
struct Outcome {
  std::vector<std::string> wrong;  // The readers with a wrong or short answer.
  bool has_errors = false;
};

// The parameter says whether the files are encrypted.
class DataDamageTest : public ::testing::TestWithParam<bool> {
 protected:
  DataDamageTest() {
    const crypt::DataKeyPtr key = crypt::NewDataKey(0);
    keys_.Set({key}, key->id);
    WriteSample();
    files_ = dir_.Read();
    for (const auto& [name, stored] : files_) AddDamage(name, stored);
    CHECK_OK(Open());
    for (const Reader& reader : readers_) expected_.push_back(reader.read(*engine_).value());
    for (const ColumnFamily cf : kFamilies) {
      engine::ListDataFiles(engine_->db(), engine_->handle(cf), data_files_);
    }
    CHECK_OK(DeleteSampleRange(*engine_));
    after_deletion_ = Dump(*engine_).value();
    Close();
  }
  ~DataDamageTest() override { Close(); }

  void AddDamage(const std::string& name, const std::string& stored) {
    env::PosixFileSystem disk;
    const std::string content =
        env::ReadFile(crypt::EncryptedFileSystem(&disk, &keys_), dir_.path() + "/" + name, kGiB)
            .value();
    const size_t header = stored.size() - content.size();
    for (Damage& damage : DamageTo(name, content)) {
      const bool is_of_read =
          damage.harm == Harm::kUnreadable || damage.harm == Harm::kUnreadableOnce;
      if (!is_of_read) damage.offset += header;
      all_.push_back(std::move(damage));
    }
    // The rest of a header is padding.
    for (size_t at = 0; header > 0 && at < 61; at += 6) {
      for (const Harm harm : {Harm::kFlippedBit, Harm::kTruncated})
        all_.push_back({name, "header", harm, at});
    }
    if (header > 0) all_.push_back({name, "header", Harm::kZeroedSector, 0});
  }

  absl::Status Open(uint64_t block_cache_bytes = kMiB) {
    engine::RocksKvOptions options;
    options.block_cache_bytes = block_cache_bytes;
    options.memtable_bytes = 256 * kKiB;
    options.min_blob_bytes = kSampleBlobBytes;
    options.fail_stop = &fail_stop_;
    options.env = &disk_;
    fail_stop_.stops = 0;
    ASSIGN_OR_RETURN(engine_, engine::RocksKvEngine::Open(dir_.path(), options));
    return absl::OkStatus();
  }

  void Close() {
    if (engine_ != nullptr) rocksdb::CancelAllBackgroundWork(&engine_->db(), /*wait=*/false);
    disk_.RunHeldJobs();
    engine_.reset();
  }

  rocksdb::ColumnFamilyMetaData Describe(ColumnFamily cf) {
    rocksdb::ColumnFamilyMetaData family;
    engine_->db().GetColumnFamilyMetaData(engine_->handle(cf), &family);
    return family;
  }

  // Compacts the tables of the levels up to `level` into that level.
  absl::Status Compact(ColumnFamily cf, int level, uint64_t table_bytes = UINT64_MAX) {
    const rocksdb::ColumnFamilyMetaData family = Describe(cf);
    std::vector<std::string> inputs;
    for (int i = 0; i <= level; ++i) {
      for (const auto& table : family.levels[i].files) inputs.push_back(table.name);
    }
    rocksdb::CompactionOptions options;
    options.compression = rocksdb::kDisableCompressionOption;
    options.output_file_size_limit = table_bytes;
    return engine::FromRocks(
        "compact", engine_->db().CompactFiles(options, engine_->handle(cf), inputs, level));
  }

  void SetTableOptions(const std::string& text) {
    for (const ColumnFamily cf : kFamilies) {
      CHECK(engine_->db()
                .SetOptions(engine_->handle(cf), {{"block_based_table_factory", text}})
                .ok());
    }
  }

  // Two levels with several tables of several blocks each, and level 0.
  void WriteSample() {
    CHECK_OK(Open());
    history_.insert(Dump(*engine_).value());
    SetTableOptions("{block_size=256;format_version=5}");
    for (int round = 0; round < kSampleRounds; ++round) {
      WriteSampleRound(*engine_, round);
      CHECK_OK(engine_->Flush());
      history_.insert(Dump(*engine_).value());
      // The last level keeps format 5.
      if (round == 1) SetTableOptions("{format_version=6}");
      if (round > 1) continue;
      for (const ColumnFamily cf : kFamilies) {
        CHECK_OK(Compact(cf, kLastLevel - round, cf == ColumnFamily::kDefault ? 700 : 300));
        CHECK_GE(Describe(cf).levels[kLastLevel - round].files.size(), 2U);
      }
    }
    const engine::TableFile table = CutOutSampleTable(*engine_, scratch_.path());
    history_.insert(Dump(*engine_).value());
    CHECK_OK(engine_->IngestFiles({table}));
    Close();
  }

  void Judge(const std::string& name, const absl::StatusOr<std::string>& answer,
             const std::string& expected, Outcome& outcome) const {
    if (!answer.ok()) outcome.has_errors = true;
    if (answer.ok() && *answer != expected) outcome.wrong.push_back(name);
    if (absl::IsDataLoss(answer.status()) && fail_stop_.stops == 0) {
      outcome.wrong.push_back(name + " (the process did not stop)");
    }
  }

  // The scrub must find whatever a reader finds, and all damage that a checksum covers.
  void JudgeScrub(const Damage& damage, Outcome& outcome) {
    const auto file = std::ranges::find(data_files_, damage.file, &engine::DataFile::Name);
    if (file == data_files_.end() || damage.harm == Harm::kUnreadableOnce) return;
    // Some bytes of a footer, and an ingested table's sequence number, have no effect.
    const bool may_be_harmless = damage.part == "footer" || damage.part == "properties block" ||
                                 damage.harm == Harm::kZeroedSector;
    if (!outcome.has_errors && may_be_harmless) return;
    if (engine::VerifyDataFile(engine_->db(), *file, [](uint64_t) { return true; }).ok()) {
      outcome.wrong.emplace_back("scrub");
    }
  }

  Outcome ReadAll(const Damage& damage) {
    Outcome outcome;
    for (size_t i = 0; i < readers_.size(); ++i) {
      Judge(readers_[i].name, readers_[i].read(*engine_), expected_[i], outcome);
    }
    JudgeScrub(damage, outcome);
    CHECK_OK(DeleteSampleRange(*engine_));
    Judge("range deletion", Dump(*engine_), after_deletion_, outcome);
    if (damage.file.ends_with(".blob")) {
      // The compaction then moves all large values, as that of the space reclaimer does.
      CHECK(engine_->db()
                .SetOptions(engine_->handle(ColumnFamily::kDefault),
                            {{"enable_blob_garbage_collection", "true"},
                             {"blob_garbage_collection_age_cutoff", "1"}})
                .ok());
    }
    const auto file = std::ranges::find(data_files_, damage.file, &engine::DataFile::Name);
    if (file == data_files_.end()) return outcome;
    const absl::Status compacted = Compact(static_cast<ColumnFamily>(file->family_id), kLastLevel);
    disk_.SetReadFault(nullptr);
    const absl::StatusOr<std::string> dump = Dump(*engine_);
    Judge("compaction", dump, after_deletion_, outcome);
    // A failed compaction keeps its input, which is whole again if only reads have failed.
    const bool is_whole = damage.harm == Harm::kUnreadable || damage.harm == Harm::kUnreadableOnce;
    if (is_whole && !dump.ok()) outcome.wrong.emplace_back("compaction (data are lost)");
    outcome.has_errors = outcome.has_errors || !compacted.ok();
    return outcome;
  }

  Outcome Try(const Damage& damage) {
    dir_.Restore(files_, damage, disk_);
    Outcome outcome;
    if (!Open().ok()) {
      outcome.has_errors = true;
    } else if (damage.file.starts_with("MANIFEST") && damage.MayLoseEnd() && IsEarlierFlush()) {
      ++earlier_flushes_;
    } else {
      outcome = ReadAll(damage);
    }
    Close();
    return outcome;
  }

  // A manifest without its end is what a crash leaves. The Raft log restores the later writes.
  bool IsEarlierFlush() {
    const absl::StatusOr<std::string> dump = Dump(*engine_);
    return dump.ok() && history_.contains(*dump);
  }

  ScratchDir dir_;
  ScratchDir scratch_;
  crypt::Keyring keys_;
  FaultyDisk disk_{GetParam() ? &keys_ : nullptr};
  StopCounter fail_stop_;
  std::unique_ptr<engine::RocksKvEngine> engine_;
  const std::vector<Reader> readers_ = AllReaders(scratch_.path());
  // Of the undamaged sample.
  Files files_;
  std::vector<Damage> all_;
  std::vector<engine::DataFile> data_files_;
  std::vector<std::string> expected_;
  std::string after_deletion_;
  std::set<std::string> history_;  // A dump after each flush.
  int earlier_flushes_ = 0;
};

TEST_P(DataDamageTest, EachAnswerFromDamagedFilesIsRightOrAnError) {
  std::vector<Damage> all;
  std::map<std::string, int> parts;
  for (const Damage& damage : all_) {
    ++parts[damage.part];
    // Without this file RocksDB creates a new database; disk::CheckDatabases prevents that.
    if (damage.file != "CURRENT" || damage.harm != Harm::kMissing) all.push_back(damage);
  }
  EXPECT_EQ(parts["header"] > 0, GetParam());
  ASSERT_GE(all.size(), 2000U);
  for (const char* part : {"data block", "index block", "filter block", "range tombstone block",
                           "properties block", "metaindex block", "footer", "blob header",
                           "blob record", "manifest record", "CURRENT", "OPTIONS"}) {
    EXPECT_GT(parts[part], 0) << part;
  }
  int tried = 0;
  int with_errors = 0;
  int wrong = 0;
  for (size_t i = 0; i < all.size(); i += Stride()) {
    const Outcome outcome = Try(all[i]);
    ++tried;
    if (outcome.has_errors) ++with_errors;
    if (outcome.wrong.empty()) continue;
    ++wrong;
    ADD_FAILURE() << all[i].ToString() << ": " << absl::StrJoin(outcome.wrong, "; ");
  }
  std::cout << tried << " of " << all.size() << " positions in " << files_.size() << " files, "
            << readers_.size() << " readers: " << with_errors << " with errors, "
            << earlier_flushes_ << " with an earlier flush, " << wrong
            << " with wrong or short answers\n";
  EXPECT_GT(with_errors, tried * 2 / 3) << "the damage does not reach the readers";
}

// Without a block cache, so that each access to a block is a read.
TEST_P(DataDamageTest, EachAnswerAfterOneFailedReadIsRightOrAnError) {
  dir_.Restore(files_);
  CHECK_OK(Open(/*block_cache_bytes=*/0));
  int tried = 0;
  int wrong = 0;
  for (size_t i = 0; i < readers_.size(); ++i) {
    // Opens the tables, so that all further runs read the same.
    ASSERT_EQ(readers_[i].read(*engine_).value(), expected_[i]) << readers_[i].name;
    for (size_t failing = 0;; failing += Stride()) {
      size_t reads = 0;
      disk_.SetReadFault([&](const std::string&, uint64_t, size_t) { return reads++ == failing; });
      const absl::StatusOr<std::string> answer = readers_[i].read(*engine_);
      disk_.SetReadFault(nullptr);
      if (failing >= reads) {
        EXPECT_TRUE(answer.ok()) << readers_[i].name << " fails without a fault";
        break;
      }
      ++tried;
      if (!answer.ok() || *answer == expected_[i]) continue;
      ++wrong;
      ADD_FAILURE() << readers_[i].name << " is wrong if read " << failing << " fails";
    }
  }
  std::cout << tried << " failed reads: " << wrong << " with wrong or short answers\n";
  EXPECT_GE(tried * Stride(), 1000U);
}

INSTANTIATE_TEST_SUITE_P(Files, DataDamageTest, ::testing::Bool(), [](const auto& encrypts) {
  return encrypts.param ? "Encrypted" : "Plain";
});

}  // namespace
}  // namespace flotilla::damage
