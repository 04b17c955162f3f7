#include "common/raftlog/segment_format.h"

#include <span>

#include "common/base/check.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"

namespace flotilla::raftlog {
namespace {

constexpr size_t kAlignment = 8;

// These flags say which parts a change has.
enum Part : uint8_t {
  kClear = 1,
  kReset = 2,
  kEntries = 4,
  kHardState = 8,
  kTruncation = 16,
  kRecords = 32,
};

enum FrameFlag : uint8_t { kMoved = 1, kEncrypted = 2 };

// The payloads and values of one frame take successive blocks of one key stream.
class PayloadWriter {
 public:
  explicit PayloadWriter(const crypt::DataKey* key) {
    if (key == nullptr) return;
    counter_ = crypt::RandomBytes(crypt::kAesBlockBytes);
    stream_.emplace(key->secret, counter_);
  }

  void Append(std::string& out, std::string_view plain) {
    if (stream_.has_value()) out.append(counter_);
    out.append(plain);
    if (!stream_.has_value()) return;
    stream_->Apply(plain, out.data() + out.size() - plain.size());
    const size_t blocks = (plain.size() + crypt::kAesBlockBytes - 1) / crypt::kAesBlockBytes;
    stream_->Skip(blocks * crypt::kAesBlockBytes - plain.size());
    counter_ = crypt::CounterAfter(counter_, blocks);
  }

 private:
  std::string counter_;
  std::optional<crypt::CtrStream> stream_;
};

void PutEntryId(std::string& out, const raft::EntryId& id) {
  PutVarints(out, id.term.value(), id.index.value());
}

bool GetEntryId(std::string_view& in, raft::EntryId& id) {
  uint64_t term = 0;
  uint64_t index = 0;
  if (!GetVarint64(in, term) || !GetVarint64(in, index)) return false;
  id = {Term(term), Index(index)};
  return true;
}

uint8_t PartsOf(const LogChange& change) {
  return static_cast<uint8_t>(
      (change.clear ? kClear : 0) | (change.reset_to ? kReset : 0) |
      (change.entries.empty() ? 0 : kEntries) | (change.hard_state ? kHardState : 0) |
      (change.truncate_to ? kTruncation : 0) | (change.records.empty() ? 0 : kRecords));
}

void PutChange(std::string& out, const LogChange& change, PayloadWriter& payloads) {
  PutVarints(out, change.region_id.value(), uint64_t{PartsOf(change)});
  if (change.reset_to) PutEntryId(out, *change.reset_to);
  if (!change.entries.empty()) {
    PutVarints(out, change.entries.front().index.value(), uint64_t{change.entries.size()});
    for (const raft::Entry& entry : change.entries)
      PutVarints(out, entry.term.value(),
                 entry.data.size() << 1 | static_cast<uint64_t>(entry.type));
  }
  if (const auto& state = change.hard_state)
    PutVarints(out, state->term.value(), state->vote.value(), state->commit.value());
  if (change.truncate_to) PutEntryId(out, *change.truncate_to);
  if (change.records.empty()) return;
  PutVarint64(out, change.records.size());
  for (const auto& [name, value] : change.records) {
    PutLengthPrefixed(out, name);
    // An empty value deletes the record.
    std::string stored;
    if (!value.empty()) payloads.Append(stored, value);
    PutLengthPrefixed(out, stored);
  }
}

// The entries that came in one frame from their leaders are copied in one piece.
void PutPlainData(std::string& out, const LogBatch& batch) {
  std::string_view piece;
  for (const LogChange& change : batch.changes) {
    for (const raft::Entry& entry : change.entries) {
      const std::string_view stored = entry.follows_checksum ? net::StoredOf(entry) : "";
      if (!stored.empty() && stored.data() == piece.data() + piece.size()) {
        piece = {piece.data(), piece.size() + stored.size()};
        continue;
      }
      out.append(std::exchange(piece, stored));
      if (stored.empty()) net::AppendStored(out, change.region_id, entry);
    }
  }
  out.append(piece);
}

void PutEncryptedData(std::string& out, const LogBatch& batch, PayloadWriter& payloads) {
  for (const LogChange& change : batch.changes) {
    for (const raft::Entry& entry : change.entries) {
      const size_t start = out.size();
      out.append(kChecksumBytes, '\0');
      payloads.Append(out, entry.data.view());
      net::FillChecksum(change.region_id, {entry.term, entry.index}, std::span(out).subspan(start));
    }
  }
}

bool GetEntries(std::string_view& in, bool is_encrypted, uint32_t& offset, StoredChange& change) {
  uint64_t first = 0;
  uint64_t count = 0;
  if (!GetVarint64(in, first) || !GetVarint64(in, count) || count > in.size()) return false;
  change.first = Index(first);
  change.entries.resize(count);
  for (EntryPlace& place : change.entries) {
    uint64_t term = 0;
    uint64_t bytes_and_type = 0;
    if (!GetVarint64(in, term) || !GetVarint64(in, bytes_and_type)) return false;
    place.term = Term(term);
    place.type = static_cast<raft::EntryType>(bytes_and_type & 1);
    place.bytes = static_cast<uint32_t>(bytes_and_type >> 1);
    place.offset = offset;
    place.is_encrypted = is_encrypted;
    offset += static_cast<uint32_t>(place.StoredBytes());
  }
  return true;
}

bool GetHardState(std::string_view& in, raft::HardState& state) {
  uint64_t term = 0;
  uint64_t vote = 0;
  uint64_t commit = 0;
  if (!GetVarint64(in, term) || !GetVarint64(in, vote) || !GetVarint64(in, commit)) return false;
  state = {Term(term), PeerId(vote), Index(commit)};
  return true;
}

bool GetRecords(std::string_view& in, StoredChange& change) {
  uint64_t count = 0;
  if (!GetVarint64(in, count)) return false;
  for (; count > 0; --count) {
    std::string_view name;
    std::string_view value;
    if (!GetLengthPrefixed(in, name) || !GetLengthPrefixed(in, value)) return false;
    change.records.emplace_back(name, value);
  }
  return true;
}

bool GetChange(std::string_view& in, bool is_encrypted, uint32_t& offset, StoredChange& change) {
  change.entries.clear();
  change.records.clear();
  uint64_t region_id = 0;
  if (!GetVarint64(in, region_id) || in.empty()) return false;
  change.region_id = RegionId(region_id);
  const auto parts = static_cast<uint8_t>(in.front());
  in.remove_prefix(1);
  change.clear = (parts & kClear) != 0;
  const auto begin = [parts](Part part, auto& value) {
    value.reset();
    return (parts & part) != 0 ? &value.emplace() : nullptr;
  };
  if (auto* reset_to = begin(kReset, change.reset_to); reset_to && !GetEntryId(in, *reset_to)) {
    return false;
  }
  if ((parts & kEntries) != 0 && !GetEntries(in, is_encrypted, offset, change)) return false;
  if (auto* state = begin(kHardState, change.hard_state); state && !GetHardState(in, *state)) {
    return false;
  }
  if (auto* id = begin(kTruncation, change.truncate_to); id && !GetEntryId(in, *id)) return false;
  return (parts & kRecords) == 0 || GetRecords(in, change);
}

// Overwrites the bytes at `offset`.
void PutAt(std::string& out, size_t offset, uint64_t value) {
  char* const bytes = &out[offset];
  for (size_t i = 0; i < sizeof(value); ++i) bytes[i] = static_cast<char>(value >> (56 - 8 * i));
}

}  // namespace

bool EntryMatches(RegionId region_id, Term term, Index index, std::string_view stored) {
  uint64_t checksum = 0;
  return GetBigEndian64(stored, checksum) &&
         checksum == net::EntryChecksum(region_id, {term, index}, stored);
}

void EncodeFrame(const FrameHead& head, const LogBatch& batch, uint64_t salt, std::string& frame,
                 const crypt::DataKey* key) {
  frame.assign(kFrameHeaderBytes, '\0');
  PutVarint64(frame, head.oldest_segment);
  frame.push_back(static_cast<char>((head.moved ? kMoved : 0) | (key != nullptr ? kEncrypted : 0)));
  if (key != nullptr) PutBigEndian64(frame, key->id);
  PayloadWriter payloads(key);
  for (const LogChange& change : batch.changes) PutChange(frame, change, payloads);
  const size_t head_end = frame.size();
  key == nullptr ? PutPlainData(frame, batch) : PutEncryptedData(frame, batch, payloads);
  const uint64_t data_bytes = frame.size() - head_end;
  CHECK_LE(data_bytes, UINT32_MAX);
  PutAt(frame, 8, head.sequence);
  PutAt(frame, 16, (head_end - kFrameHeaderBytes) << 32 | data_bytes);
  PutAt(frame, 0, Xxh3(std::string_view(frame).substr(8, head_end - 8), salt));
  frame.resize((frame.size() + kAlignment - 1) / kAlignment * kAlignment);
}

std::string DecryptStored(const crypt::DataKey& key, std::string_view stored) {
  std::string plain(stored.substr(crypt::kAesBlockBytes));
  crypt::CtrStream(key.secret, stored.substr(0, crypt::kAesBlockBytes)).Apply(plain, plain.data());
  return plain;
}

std::optional<FrameReader> FrameReader::At(std::string_view data, uint64_t salt) {
  std::string_view in = data;
  uint64_t checksum = 0;
  uint64_t sequence = 0;
  uint64_t sizes = 0;
  if (!GetBigEndian64(in, checksum) || !GetBigEndian64(in, sequence) ||
      !GetBigEndian64(in, sizes)) {
    return std::nullopt;
  }
  const uint64_t head_bytes = sizes >> 32;
  const uint64_t data_bytes = sizes & UINT32_MAX;
  if (head_bytes + data_bytes > in.size()) return std::nullopt;
  const size_t head_end = kFrameHeaderBytes + head_bytes;
  if (checksum != Xxh3(data.substr(8, head_end - 8), salt)) return std::nullopt;
  FrameReader reader;
  reader.changes_ = data.substr(kFrameHeaderBytes, head_bytes);
  reader.offset_ = static_cast<uint32_t>(head_end);
  reader.size_ = (head_end + data_bytes + kAlignment - 1) / kAlignment * kAlignment;
  reader.head_.sequence = sequence;
  if (!GetVarint64(reader.changes_, reader.head_.oldest_segment) || reader.changes_.empty()) {
    return std::nullopt;
  }
  const auto flags = static_cast<uint8_t>(reader.changes_.front());
  reader.changes_.remove_prefix(1);
  reader.head_.moved = (flags & kMoved) != 0;
  if ((flags & kEncrypted) != 0 && !GetBigEndian64(reader.changes_, reader.head_.key_id)) {
    return std::nullopt;
  }
  return reader;
}

bool FrameReader::FindLater(std::string_view data, uint64_t sequence, uint64_t salt) {
  for (; data.size() >= kFrameHeaderBytes; data.remove_prefix(kAlignment)) {
    std::string_view in = data.substr(8);
    uint64_t found = 0;
    GetBigEndian64(in, found);
    // A later frame's sequence number cannot be far ahead, so most candidates need no checksum.
    if (found <= sequence || found - sequence > data.size()) continue;
    if (At(data, salt)) return true;
  }
  return false;
}

bool FrameReader::Next(StoredChange& change) {
  if (changes_.empty()) return false;
  CHECK(GetChange(changes_, head_.key_id != crypt::kNoKey, offset_, change))
      << "frame " << head_.sequence << " is malformed";
  return true;
}

}  // namespace flotilla::raftlog
