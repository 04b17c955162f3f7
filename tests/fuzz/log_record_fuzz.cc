// What the log engine reads back, and what is inside a log entry. A row whose checksum does not fit
// is refused; one that fits is built here around the input.
#include <algorithm>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/engine/rocks_verify.h"
#include "common/multiraft/command_frame.h"
#include "common/raft/conf_change.h"
#include "common/raft/membership.h"
#include "common/raftlog/log_format.h"
#include "common/raftlog/segment_format.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

void ReadRow(std::string_view key, std::string_view value) {
  raftlog::ParseKey(key).status().IgnoreError();
  raftlog::ParseEntry(key, value).status().IgnoreError();
  raftlog::ParseEntryTerm(key, value).status().IgnoreError();
  raftlog::ParseHardState(key, value).status().IgnoreError();
  raftlog::ParseTruncated(key, value).status().IgnoreError();
  raftlog::ParseRecord(key, value).status().IgnoreError();
}

// Checksummed as if the engine had written it: the parsers behind the checksum get the bytes too.
void ReadChecksummedRow(std::string_view data) {
  const std::string key = raftlog::RecordKey(RegionId(3), "name");
  const std::string value = raftlog::RecordValue(key, data);
  const auto record = raftlog::ParseRecord(key, value);
  CHECK_OK(record.status());
  CHECK(*record == data);
  ReadRow(key, value);
}

void ReadEntry(std::string_view data) {
  const raft::Entry entry{Term(4), Index(5), raft::EntryType::kConfChange, Bytes(data)};
  const std::string key = raftlog::EntryKey(RegionId(3), entry.index);
  const std::string value = raftlog::EntryPrefix(key, entry).append(data);
  const auto read = raftlog::ParseEntry(key, value);
  CHECK_OK(read.status());
  CHECK(*read == entry);
}

// A frame of a segment with `damage` XORed over it is not found, or is as it was written but for
// entries that do not match their checksums.
void ReadSegmentFrame(std::string_view payload, std::string_view damage) {
  constexpr uint64_t kSalt = 7;
  raftlog::LogChange written;
  written.region_id = RegionId(3);
  written.entries = {{Term(4), Index(5), raft::EntryType::kNormal, Bytes(payload)}};
  written.records = {{"name", std::string(payload)}};
  std::string bytes;
  raftlog::EncodeFrame({.sequence = 9, .oldest_segment = 1}, {{written}}, kSalt, bytes);
  for (size_t i = 0; i < std::min(bytes.size(), damage.size()); ++i) bytes[i] ^= damage[i];
  CHECK(!raftlog::FrameReader::FindLater(bytes, 9, kSalt + 1));
  auto frame = raftlog::FrameReader::At(bytes, kSalt);
  CHECK(frame || !damage.empty());
  if (!frame) return;
  raftlog::StoredChange read;
  CHECK(frame->Next(read) && read.records == written.records && read.entries.size() == 1);
  const std::string_view stored = std::string_view(bytes).substr(
      read.entries[0].offset, raftlog::kChecksumBytes + read.entries[0].bytes);
  if (raftlog::EntryMatches(read.region_id, read.entries[0].term, read.first, stored)) {
    CHECK(stored.substr(raftlog::kChecksumBytes) == payload);
  }
  CHECK(!frame->Next(read));
}

void ReadFrame(std::string_view data) {
  multiraft::CommandFrameReader reader(data);
  multiraft::CommandFrameBuilder builder;
  std::string_view command;
  while (reader.Next(command)) builder.Add(command);
  if (!reader.status().ok()) return;
  const std::string frame = builder.Take();
  multiraft::CommandFrameReader again(frame);
  while (again.Next(command)) {
  }
  CHECK_OK(again.status());
}

void ReadConfChange(std::string_view data) {
  const auto change = raft::DecodeConfChange(data);
  if (!change.ok()) return;
  const auto again = raft::DecodeConfChange(raft::EncodeConfChange(*change).view());
  CHECK_OK(again.status());
  CHECK(*again == *change);
  raft::ConfState conf;
  conf.voters = {PeerId(1), PeerId(2), PeerId(3)};
  const auto changed = raft::ChangeMembership(conf, *change);
  if (!changed.ok()) return;
  CHECK_OK(raft::ValidateConfState(changed->conf_state));
}

void ReadCoding(std::string_view data) {
  std::string_view rest = data;
  uint64_t number = 0;
  if (GetVarint64(rest, number)) {
    std::string out;
    PutVarint64(out, number);
    std::string_view in = out;
    uint64_t again = 0;
    CHECK(GetVarint64(in, again) && again == number && in.empty());
  }
  rest = data;
  std::string_view piece;
  while (GetLengthPrefixed(rest, piece)) CHECK_LE(piece.size(), data.size());
}

class LogRecordTarget final : public FuzzTarget {
 public:
  void Run(std::string_view input) override {
    // As a block of RocksDB's write-ahead file. Any verdict is legal.
    engine::AreRecordsIntact(input.substr(0, engine::kRecordBlockBytes));
    FuzzInput in(input);
    switch (in.Below(7)) {
      case 0: {
        const std::string_view key = in.Piece();
        return ReadRow(key, in.Rest());
      }
      case 1:
        return ReadChecksummedRow(in.Rest());
      case 2:
        return ReadEntry(in.Rest());
      case 3:
        return ReadFrame(in.Rest());
      case 4:
        return ReadConfChange(in.Rest());
      case 6: {
        const std::string_view payload = in.Piece();
        return ReadSegmentFrame(payload, in.Rest());
      }
      default:
        return ReadCoding(in.Rest());
    }
  }

  std::vector<std::string> Seeds() const override {
    const RegionId region(3);
    const std::string hard_state = raftlog::HardStateKey(region);
    const std::string truncated = raftlog::TruncatedKey(region);
    const std::string entry_key = raftlog::EntryKey(region, Index(5));
    const raft::Entry entry{Term(4), Index(5), raft::EntryType::kNormal, Bytes("x")};
    multiraft::CommandFrameBuilder frame;
    frame.Add("one");
    frame.Add("");
    raft::ConfChange change;
    change.transition = raft::ConfChange::Transition::kExplicit;
    change.steps = {{raft::ConfChangeStep::Type::kAddLearner, PeerId(4)},
                    {raft::ConfChangeStep::Type::kRemove, PeerId(2)}};
    change.context = Bytes("context");
    return {Row(hard_state, raftlog::HardStateValue(hard_state, {Term(4), PeerId(2), Index(5)})),
            Row(truncated, raftlog::TruncatedValue(truncated, {Term(3), Index(4)})),
            Row(entry_key, raftlog::EntryPrefix(entry_key, entry) + "x"),
            "\1record",
            "\2entry",
            "\6\3abc",
            "\3" + frame.Take(),
            "\4" + std::string(raft::EncodeConfChange(change).view()),
            "\5\3abc\xff\xff\xff\xff\xff\xff\xff\xff\xff\1"};
  }

 private:
  static std::string Row(std::string_view key, std::string_view value) {
    return std::string(1, '\0').append(AsPiece(key)).append(value);
  }
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeLogRecordTarget() { return std::make_unique<LogRecordTarget>(); }

}  // namespace flotilla::fuzz
