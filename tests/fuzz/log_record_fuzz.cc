// What the log engine reads back, and what is inside a log entry. A row whose checksum does not fit
// is refused; one that fits is built here around the input.
#include <algorithm>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/engine/rocks_verify.h"
#include "common/multiraft/command_frame.h"
#include "common/raft/conf_change.h"
#include "common/raft/membership.h"
#include "common/raftlog/segment_format.h"
#include "tests/common/upgrade/old_log.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

// A row of a log in RocksDB. If it is accepted, its key is one that a writer makes.
void ReadRow(std::string_view key, std::string_view value) {
  const auto change = upgrade::ParseRow(key, value);
  if (change.ok() && !change->empty()) CHECK(upgrade::RowsOf(*change).front().first == key);
}

void ReadWrittenRow(raftlog::LogChange written) {
  written.region_id = RegionId(3);
  const upgrade::Rows rows = upgrade::RowsOf(written);
  const auto read = upgrade::ParseRow(rows[0].first, rows[0].second);
  CHECK_OK(read.status());
  CHECK(read->records == written.records && read->entries == written.entries);
}

void ReadRecord(std::string_view data) {
  raftlog::LogChange written;
  written.records.emplace_back("name", data);
  ReadWrittenRow(written);
}

void ReadEntry(std::string_view data) {
  raftlog::LogChange written;
  written.entries = {{Term(4), Index(5), raft::EntryType::kConfChange, Bytes(data)}};
  ReadWrittenRow(written);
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
  const std::string frame(builder.Take().view());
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
        return ReadRecord(in.Rest());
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
    raftlog::LogChange written;
    written.region_id = RegionId(3);
    written.hard_state = raft::HardState{Term(4), PeerId(2), Index(5)};
    written.reset_to = raft::EntryId{Term(3), Index(4)};
    written.entries = {{Term(4), Index(5), raft::EntryType::kNormal, Bytes("x")}};
    const upgrade::Rows rows = upgrade::RowsOf(written);
    multiraft::CommandFrameBuilder frame;
    frame.Add("one");
    frame.Add("");
    raft::ConfChange change;
    change.transition = raft::ConfChange::Transition::kExplicit;
    change.steps = {{raft::ConfChangeStep::Type::kAddLearner, PeerId(4)},
                    {raft::ConfChangeStep::Type::kRemove, PeerId(2)}};
    change.context = Bytes("context");
    return {Row(rows[0]),
            Row(rows[1]),
            Row(rows[2]),
            "\1record",
            "\2entry",
            "\6\3abc",
            "\3" + std::string(frame.Take().view()),
            "\4" + std::string(raft::EncodeConfChange(change).view()),
            "\5\3abc\xff\xff\xff\xff\xff\xff\xff\xff\xff\1"};
  }

 private:
  static std::string Row(const upgrade::Rows::value_type& row) {
    return std::string(1, '\0').append(AsPiece(row.first)).append(row.second);
  }
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeLogRecordTarget() { return std::make_unique<LogRecordTarget>(); }

}  // namespace flotilla::fuzz
