#include "tests/damage/damage.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string_view>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/engine/rocks_verify.h"
#include "common/env/posix_file_system.h"

namespace flotilla::damage {
namespace {

constexpr uint64_t kSectorBytes = 512;
// A table's block is followed by its kind of compression (1 byte) and its checksum (4).
constexpr uint64_t kBlockTrailerBytes = 5;
constexpr uint64_t kTableFooterBytes = 53;
// Less than any data block of the sample.
constexpr uint64_t kDataStep = 37;

struct Block {
  std::string kind;
  uint64_t offset = 0;
  uint64_t size = 0;
};

Block TakeHandle(std::string kind, std::string_view& rest) {
  Block block{.kind = std::move(kind)};
  CHECK(GetVarint64(rest, block.offset) && GetVarint64(rest, block.size));
  return block;
}

bool HasFormat6(std::string_view table) { return table[table.size() - 12] == 6; }

// The footer names the metaindex block and, before format 6, the index block. The metaindex block
// names all others, but for partitions.
std::vector<Block> MetaBlocksOf(std::string_view table) {
  std::string_view footer = table.substr(table.size() - kTableFooterBytes + 1);
  std::vector<Block> blocks;
  if (HasFormat6(table)) {
    // The block precedes the footer, which has its size after three fields of 4 bytes.
    const uint64_t size =
        static_cast<uint8_t>(footer[12]) + 256 * uint64_t{static_cast<uint8_t>(footer[13])};
    blocks.push_back(
        {"metaindex block", table.size() - kTableFooterBytes - kBlockTrailerBytes - size, size});
  } else {
    blocks.push_back(TakeHandle("metaindex block", footer));
    blocks.push_back(TakeHandle("index block", footer));
  }
  std::string_view entries = table.substr(blocks[0].offset, blocks[0].size);
  // The block ends with an offset for each entry and the number of entries, 4 bytes each.
  for (char count = entries[entries.size() - 4]; count > 0; --count) {
    uint64_t shared = 0;
    uint64_t key_size = 0;
    uint64_t value_size = 0;
    CHECK(GetVarint64(entries, shared) && GetVarint64(entries, key_size) &&
          GetVarint64(entries, value_size) && shared == 0);
    const std::string_view key = entries.substr(0, key_size);
    entries.remove_prefix(key_size);
    const char* const kind = key == "rocksdb.properties"  ? "properties block"
                             : key == "rocksdb.index"     ? "index block"
                             : key == "rocksdb.range_del" ? "range tombstone block"
                                                          : "filter block";
    blocks.push_back(TakeHandle(kind, entries));
  }
  return blocks;
}

class DamageList {
 public:
  DamageList(const std::string& name, std::string_view contents)
      : name_(name), contents_(contents) {}

  std::vector<Damage> Take() { return std::move(list_); }

  void AddTable() {
    const std::vector<Block> blocks = MetaBlocksOf(contents_);
    const uint64_t data_end = std::ranges::min(blocks, {}, &Block::offset).offset;
    for (uint64_t offset = 0; offset < data_end; offset += kDataStep) {
      Add("data block", Harm::kFlippedBit, offset);
      if (offset % (4 * kDataStep) == 0) Add("data block", Harm::kUnreadable, offset);
    }
    if (data_end > 0) Add("data block", Harm::kFlippedBit, data_end - 1);
    for (const Block& block : blocks) {
      const uint64_t trailer = block.offset + block.size;
      Add(block.kind, Harm::kFlippedBit, block.offset);
      Add(block.kind, Harm::kFlippedBit, block.offset + Pick(block.size));
      Add(block.kind, Harm::kFlippedBit, trailer + Pick(kBlockTrailerBytes));
      Add(block.kind, Pick(2) == 0 ? Harm::kUnreadable : Harm::kUnreadableOnce, block.offset);
    }
    // The kind of checksum and the two handles, or what format 6 has in their place; the version of
    // the format; the magic number.
    const uint64_t footer = contents_.size() - kTableFooterBytes;
    for (const uint64_t offset : {0, 1, 2, 3, 4, 5, 6, 7, 9, 13, 41, 45}) {
      Add("footer", Harm::kFlippedBit, footer + offset);
    }
    Add("footer", Harm::kUnreadableOnce, footer);
  }

  void AddBlobFile() {
    constexpr uint64_t kHeaderBytes = 30;
    for (uint64_t offset = 0; offset < kHeaderBytes; offset += offset < 14 ? 1 : 8) {
      Add("blob header", Harm::kFlippedBit, offset);
    }
    AddEvery(61, "blob record", kHeaderBytes);
    Add("blob footer", Harm::kFlippedBit, contents_.size() - 1 - Pick(32));
  }

  // A record has a checksum (4 bytes), a length (2) and a type (1) before its data.
  void AddRecords(const std::string& part) {
    for (uint64_t record = 0; record + 7 <= contents_.size();) {
      const uint64_t size = 7 + static_cast<uint8_t>(contents_[record + 4]) +
                            256 * uint64_t{static_cast<uint8_t>(contents_[record + 5])};
      for (const uint64_t offset : {Pick(4), uint64_t{4}, uint64_t{5}, uint64_t{6}, Pick(size)}) {
        Add(part, Harm::kFlippedBit, record + offset);
      }
      Add(part, Harm::kTruncated, record + Pick(size));
      record += size;
      const uint64_t room = engine::kRecordBlockBytes - record % engine::kRecordBlockBytes;
      if (room < 7) record += room;
    }
  }

  void AddEvery(uint64_t step, const std::string& part, uint64_t first = 0) {
    for (uint64_t offset = first; offset < contents_.size(); offset += step) {
      Add(part, Harm::kFlippedBit, offset);
    }
  }

  void AddWhole(uint64_t sector_step) {
    Add("file", Harm::kMissing, 0);
    if (contents_.empty()) return;
    Add("file", Harm::kTruncated, 0);
    Add("file", Harm::kTruncated, Pick(contents_.size()));
    Add("file", Harm::kUnreadable, Pick(contents_.size()));
    for (uint64_t offset = 0; offset < contents_.size(); offset += sector_step * kSectorBytes) {
      Add("file", Harm::kZeroedSector, offset);
    }
  }

 private:
  // A number below `bound` that differs from call to call, but not from run to run.
  uint64_t Pick(uint64_t bound) { return Xxh3(name_, ++picks_) % bound; }
  void Add(const std::string& part, Harm harm, uint64_t offset) {
    list_.push_back({name_, part, harm, offset});
  }

  const std::string& name_;
  const std::string_view contents_;
  uint64_t picks_ = 0;
  std::vector<Damage> list_;
};

void WriteFile(const std::string& path, const std::string& contents) {
  std::ofstream file(path, std::ios::binary);
  CHECK((file << contents).flush().good()) << path;
}

}  // namespace

std::string Damage::ToString() const {
  constexpr const char* kHarms[] = {"flipped bit", "zeroed sector", "truncated",
                                    "missing",     "unreadable",    "unreadable once"};
  return absl::StrCat(file, ", ", part, ", ", kHarms[static_cast<int>(harm)], " at ", offset);
}

std::vector<Damage> DamageTo(const std::string& name, const std::string& contents) {
  DamageList list(name, contents);
  const bool is_options = name.starts_with("OPTIONS");
  const bool is_segment =
      name.size() == std::string_view("0000000001.log").size() && name.ends_with(".log");
  if (name.ends_with(".sst")) {
    list.AddTable();
  } else if (name.ends_with(".blob")) {
    list.AddBlobFile();
  } else if (name.starts_with("MANIFEST")) {
    list.AddRecords("manifest record");
  } else if (is_segment) {
    list.AddEvery(7, "segment");
  } else if (name.ends_with(".log")) {
    list.AddRecords("write-ahead record");
  } else {
    list.AddEvery(is_options ? 4999 : 2, name.substr(0, name.find('-')));
  }
  list.AddWhole(is_options ? 32 : 1);
  return list.Take();
}

size_t Stride() {
  const char* const text = std::getenv("FLOTILLA_DAMAGE_STRIDE");
  size_t stride = 1;
  CHECK(text == nullptr || (absl::SimpleAtoi(text, &stride) && stride > 0))
      << "FLOTILLA_DAMAGE_STRIDE must be a positive number";
  return stride;
}

ScratchDir::ScratchDir()
    : path_((access("/dev/shm", W_OK) == 0 ? "/dev/shm/" : ::testing::TempDir()) +
            "flotilla_damage_XXXXXX") {
  CHECK(mkdtemp(path_.data()) != nullptr) << path_;
}

ScratchDir::~ScratchDir() { std::filesystem::remove_all(path_); }

Files ScratchDir::Read() const {
  env::PosixFileSystem disk;
  const std::vector<std::string> names = disk.List(path_).value();
  Files files;
  for (const std::string& name : names) {
    if (name.starts_with("LOG")) continue;
    files[name] = env::ReadFile(disk, absl::StrCat(path_, "/", name), UINT64_MAX).value();
  }
  return files;
}

void ScratchDir::Restore(const Files& files) const {
  std::filesystem::remove_all(path_);
  std::filesystem::create_directory(path_);
  for (const auto& [name, contents] : files) WriteFile(absl::StrCat(path_, "/", name), contents);
}

void ScratchDir::Restore(const Files& files, const Damage& damage, FaultyDisk& disk) const {
  Restore(files);
  disk.SetReadFault(nullptr);
  const std::string path = absl::StrCat(path_, "/", damage.file);
  std::string contents = files.at(damage.file);
  switch (damage.harm) {
    case Harm::kFlippedBit: {
      char& byte = contents.at(damage.offset);
      byte = static_cast<char>(byte ^ (1 << Xxh3(damage.file, damage.offset) % 8));
      return WriteFile(path, contents);
    }
    case Harm::kZeroedSector:
      std::fill_n(&contents[damage.offset], std::min(kSectorBytes, contents.size() - damage.offset),
                  '\0');
      return WriteFile(path, contents);
    case Harm::kTruncated:
      return WriteFile(path, contents.substr(0, damage.offset));
    case Harm::kMissing:
      CHECK(std::filesystem::remove(path));
      return;
    case Harm::kUnreadable:
    case Harm::kUnreadableOnce:
      return disk.SetReadFault([path, damage, has_failed = false](
                                   const std::string& read, uint64_t offset, size_t bytes) mutable {
        if (read != path || damage.offset < offset || damage.offset >= offset + bytes) return false;
        return !std::exchange(has_failed, true) || damage.harm == Harm::kUnreadable;
      });
  }
}

}  // namespace flotilla::damage
