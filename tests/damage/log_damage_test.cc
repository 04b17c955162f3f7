// Damages each record and block of the two kinds of Raft log, and reads all of the log.
#include <gtest/gtest.h>

#include <iostream>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/env/posix_file_system.h"
#include "common/raftlog/segment_log_engine.h"
#include "tests/common/upgrade/old_log.h"
#include "tests/damage/damage.h"
#include "tests/memory/memory_log_engine.h"

namespace flotilla::damage {
namespace {

constexpr uint64_t kLogWrites = 24;

// Appends an entry to one of three logs, votes, and sometimes truncates the log.
raftlog::LogBatch LogWrite(uint64_t number) {
  const Index index(1 + number / 3);
  const Term term(1 + number);
  raftlog::LogChange change;
  change.region_id = RegionId(1 + number % 3);
  const std::string data(40 + number, static_cast<char>('a' + number));
  change.entries = {{term, index, raft::EntryType::kNormal, Bytes(data)}};
  change.hard_state = raft::HardState{term, PeerId(1 + number), index};
  if (number == 10) change.truncate_to = raft::EntryId{Term(2), Index(1)};
  if (number % 5 == 0) change.records = {{"record", data}};
  return {{change}};
}

absl::StatusOr<std::string> ReadLog(const raftlog::LogEngine& log) {
  std::string text;
  ASSIGN_OR_RETURN(const auto groups, log.LoadAll());
  for (const auto& [id, group] : groups) {
    absl::StrAppend(&text, "region ", id.value(), " term ", group.hard_state.term.value(), " vote ",
                    group.hard_state.vote.value(), " after ", group.truncated.index.value());
    for (const auto& [name, value] : group.records) absl::StrAppend(&text, name, value);
    ASSIGN_OR_RETURN(const auto entries,
                     log.Entries(id, group.truncated.index + 1, group.last.index + 1, UINT64_MAX));
    for (const raft::Entry& entry : entries) {
      ASSIGN_OR_RETURN(const Term term, log.TermAt(id, entry.index));
      absl::StrAppend(&text, " ", term.value(), std::string(entry.data.view()));
    }
  }
  return text;
}

class LogDamageTest : public ::testing::Test {
 protected:
  using Opened = absl::StatusOr<std::unique_ptr<raftlog::LogEngine>>;

  void Write(raftlog::LogEngine& log, uint64_t first, uint64_t end) {
    for (uint64_t number = first; number < end; ++number) {
      history_.push_back(ReadLog(log).value());
      CHECK_OK(log.Write(LogWrite(number)));
    }
    whole_ = ReadLog(log).value();
  }

  // No log can tell the loss of its end from writes that a crash interrupted. `max_lost` says how
  // many of the last writes the damage may take with it in this way.
  void TryAll(const std::function<Opened()>& open,
              const std::function<size_t(const Damage&)>& max_lost) {
    const Files files = dir_.Read();
    size_t positions = 0;
    int shortened = 0;
    for (const auto& [name, contents] : files) {
      for (const Damage& damage : DamageTo(name, contents)) {
        // Without this file RocksDB creates a new database; disk::CheckDatabases prevents that.
        if (name == "CURRENT" && damage.harm == Harm::kMissing) continue;
        if (positions++ % Stride() != 0) continue;
        dir_.Restore(files, damage, disk_);
        const Opened log = open();
        const absl::StatusOr<std::string> text = log.ok() ? ReadLog(**log) : log.status();
        if (!text.ok() || *text == whole_) continue;
        ++shortened;
        const auto kept = std::ranges::find(history_, *text);
        const auto lost = static_cast<size_t>(history_.end() - kept);
        EXPECT_TRUE(lost > 0 && lost <= max_lost(damage))
            << damage.ToString() << ": " << (lost == 0 ? "wrong" : absl::StrCat(lost, " lost"));
      }
    }
    std::cout << positions << " positions: " << shortened << " with an earlier end of the log\n";
    EXPECT_GE(positions, 150U);
  }

  void TrySegments(const crypt::Keyring* keys) {
    env::PosixFileSystem files;
    raftlog::SegmentLogOptions options;
    options.keys = keys;
    options.segment_bytes = 2 * kKiB;
    Write(*raftlog::SegmentLogEngine::Open(&files, dir_.path(), options).value(), 0, kLogWrites);
    options.create = false;
    TryAll(
        [&]() -> Opened { return raftlog::SegmentLogEngine::Open(&files, dir_.path(), options); },
        [](const Damage& damage) -> size_t {
          return damage.harm == Harm::kFlippedBit ? 1 : kLogWrites;
        });
  }

  ScratchDir dir_;
  FaultyDisk disk_;
  std::vector<std::string> history_;  // The log before each write.
  std::string whole_;
};

TEST_F(LogDamageTest, ALogInRocksDbIsRightOrRefused) {
  raftlog::MemoryLogEngine model;
  Write(model, 0, kLogWrites);
  // The second call moves the first half to a table.
  for (const uint64_t first : {uint64_t{0}, kLogWrites / 2}) {
    std::vector<raftlog::LogBatch> batches;
    for (uint64_t i = 0; i < kLogWrites / 2; ++i) batches.push_back(LogWrite(first + i));
    upgrade::WriteOldLog(dir_.path(), batches);
  }
  TryAll(
      [&]() -> Opened {
        ASSIGN_OR_RETURN(const auto old, upgrade::RocksLog::Open(dir_.path(), &disk_));
        auto copy = std::make_unique<raftlog::MemoryLogEngine>();
        RETURN_IF_ERROR(old.Read(
            [&copy](const raftlog::LogChange& change) { return copy->Write({{change}}); }));
        return copy;
      },
      [](const Damage& damage) {
        const bool is_gone = damage.harm == Harm::kMissing || damage.MayLoseEnd();
        return is_gone && damage.file.ends_with(".log") ? kLogWrites / 2 : 0;
      });
}

TEST_F(LogDamageTest, ALogInSegmentsIsRightOrRefused) { TrySegments(nullptr); }

TEST_F(LogDamageTest, AnEncryptedLogIsRightOrRefused) {
  const crypt::DataKeyPtr key = crypt::NewDataKey(0);
  crypt::Keyring keys;
  keys.Set({key}, key->id);
  TrySegments(&keys);
}

}  // namespace
}  // namespace flotilla::damage
