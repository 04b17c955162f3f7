#include "tests/common/raftlog/log_engine_under_test.h"

#include <gtest/gtest.h>

#include "common/base/check.h"
#include "common/env/posix_file_system.h"
#include "common/env/updatable_file.h"
#include "common/raftlog/segment_log_engine.h"
#include "tests/memory/memory_log_engine.h"

namespace flotilla::raftlog {
namespace {

class MemoryUnderTest final : public LogEngineUnderTest {
 public:
  LogEngine& engine() override { return engine_; }
  void Restart() override { engine_.Crash(); }
  void Corrupt(RegionId region_id, Index index) override { engine_.Corrupt(region_id, index); }
  void Compact() override {}

 private:
  MemoryLogEngine engine_;
};

class SegmentsUnderTest final : public LogEngineUnderTest {
 public:
  SegmentsUnderTest(const std::string& name, bool encrypts)
      : dir_(::testing::TempDir() + "segment_log_test_" + name) {
    CHECK_OK(files_.RemoveAll(dir_));
    // Small enough for many segments.
    options_.segment_bytes = 8 * kKiB;
    if (encrypts) options_.keys = &keys_;
    Open();
  }
  ~SegmentsUnderTest() override {
    engine_.reset();
    CHECK_OK(files_.RemoveAll(dir_));
  }
  LogEngine& engine() override { return *engine_; }
  void Restart() override {
    engine_.reset();
    Open();
  }
  void Corrupt(RegionId region_id, Index index) override {
    // The last write of a log may be torn; damage is what is found before it.
    CHECK_OK(engine_->Write({}));
    engine_.reset();
    const auto [path, offset] = Find(region_id, index);
    const auto file = env::OpenUpdatableFile(path).value();
    std::string byte;
    CHECK_OK(file->ReadAt(offset, 1, byte));
    byte[0] ^= 1;
    CHECK_OK(file->WriteAt(offset, byte));
    Open();
  }
  void Compact() override { CHECK_OK(engine_->Compact()); }

 private:
  void Open() {
    std::vector<crypt::DataKeyPtr> all = keys_.All();
    const uint64_t id = all.emplace_back(crypt::NewDataKey(0))->id;
    keys_.Set(std::move(all), id);
    auto engine = SegmentLogEngine::Open(&files_, dir_, options_);
    CHECK_OK(engine.status());
    engine_ = *std::move(engine);
  }
  // The file of the entry's last copy, and where its payload begins.
  std::pair<std::string, uint64_t> Find(RegionId region_id, Index index) const {
    std::pair<std::string, uint64_t> found;
    uint64_t newest = 0;
    const std::vector<std::string> names = files_.List(dir_).value();
    for (const std::string& name : names) {
      if (!name.ends_with(".log")) continue;
      const std::string path = dir_ + "/" + name;
      const std::string data = env::ReadFile(files_, path, kGiB).value();
      uint64_t offset = 0;
      while (auto frame = FrameReader::At(std::string_view(data).substr(offset), options_.salt)) {
        StoredChange change;
        while (frame->Next(change)) {
          const uint64_t at = index - change.first;
          if (change.region_id != region_id || at >= change.entries.size()) continue;
          if (frame->head().sequence < newest) continue;
          newest = frame->head().sequence;
          found = {path, offset + change.entries[at].offset + kChecksumBytes};
        }
        offset += frame->size();
      }
    }
    return found;
  }

  const std::string dir_;
  crypt::Keyring keys_;
  SegmentLogOptions options_;
  env::PosixFileSystem files_;
  std::unique_ptr<SegmentLogEngine> engine_;
};

}  // namespace

std::unique_ptr<LogEngineUnderTest> NewMemoryLogEngineUnderTest() {
  return std::make_unique<MemoryUnderTest>();
}

std::unique_ptr<LogEngineUnderTest> NewSegmentLogEngineUnderTest(const std::string& name,
                                                                 bool encrypts) {
  return std::make_unique<SegmentsUnderTest>(name, encrypts);
}

raft::Entry MakeEntry(uint64_t term, uint64_t index, const std::string& data) {
  return {Term(term), Index(index), raft::EntryType::kNormal, Bytes(data)};
}

LogChange Append(RegionId region_id, uint64_t term, uint64_t first, uint64_t last) {
  LogChange change;
  change.region_id = region_id;
  for (uint64_t index = first; index <= last; ++index) {
    change.entries.push_back(MakeEntry(term, index));
  }
  return change;
}

}  // namespace flotilla::raftlog
