// The format of the Raft log's segments.
//
// frame = checksum (8 bytes) | sequence (8) | bytes of head (4) | bytes of data (4) | head | data
// head  = oldest segment that is still needed | flags: moved, encrypted | [key id (8)] | change...
// data  = of each entry in the order of the heads: checksum (8) | payload (net/stored_entry.h)
//
// In an encrypted frame, each payload and each record's value is a counter (16) and its ciphertext
// in AES-256-CTR. The counters are random, because a place in a segment is written many times.
// Checksums cover the ciphertext, so that a wrong key never looks like a torn frame.
//
// A frame holds one Write and starts at a multiple of 8. Its checksum covers all but the data,
// each entry's checksum its payload, region, term and index. Sequence numbers have no gap and are
// never used again, so that what a recycled file held before is never taken for new.
#ifndef FLOTILLA_COMMON_RAFTLOG_SEGMENT_FORMAT_H_
#define FLOTILLA_COMMON_RAFTLOG_SEGMENT_FORMAT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/crypt/ciphers.h"
#include "common/crypt/keyring.h"
#include "common/net/stored_entry.h"
#include "common/raft/types.h"
#include "common/raftlog/log_engine.h"

namespace flotilla::raftlog {

inline constexpr size_t kFrameHeaderBytes = 24;  // All before the head.
using net::kChecksumBytes;

// Where an entry lies.
struct EntryPlace {
  // With the checksum.
  size_t StoredBytes() const {
    return kChecksumBytes + (is_encrypted ? crypt::kAesBlockBytes : 0) + bytes;
  }

  Term term;
  uint32_t segment = 0;  // 0: unknown.
  uint32_t offset = 0;   // Where its checksum is; the payload follows that.
  uint32_t bytes = 0;    // The size of its payload.
  raft::EntryType type = raft::EntryType::kNormal;
  bool damaged = false;
  bool is_encrypted = false;
};

// A LogChange as a frame's head has it: the entries' payloads are elsewhere.
struct StoredChange {
  RegionId region_id;
  bool clear = false;
  std::optional<raft::EntryId> reset_to;
  Index first;  // The index of the first of `entries`.
  std::vector<EntryPlace> entries;
  std::optional<raft::HardState> hard_state;
  std::optional<raft::EntryId> truncate_to;
  std::vector<std::pair<std::string, std::string>> records;
};

struct FrameHead {
  uint64_t sequence = 0;
  uint64_t oldest_segment = 0;
  // The entries are copies from a segment that is reclaimed: they replace nothing.
  bool moved = false;
  // EncodeFrame takes it from its key.
  uint64_t key_id = crypt::kNoKey;
};

// Overwrites `frame`. `salt` is the log's secret, so that no payload can pass for a frame.
void EncodeFrame(const FrameHead& head, const LogBatch& batch, uint64_t salt, std::string& frame,
                 const crypt::DataKey* key = nullptr);
// The plaintext of a payload or of a record's value in an encrypted frame.
std::string DecryptStored(const crypt::DataKey& key, std::string_view stored);

// A frame whose own checksum matches.
class FrameReader {
 public:
  // nullopt: there is none at the start of `data`.
  static std::optional<FrameReader> At(std::string_view data, uint64_t salt);
  // Whether a frame later than `sequence` begins anywhere in `data`.
  static bool FindLater(std::string_view data, uint64_t sequence, uint64_t salt);

  const FrameHead& head() const { return head_; }
  size_t size() const { return size_; }
  // The next change, with offsets from the frame's start. False at the end.
  bool Next(StoredChange& change);

 private:
  FrameReader() = default;

  FrameHead head_;
  size_t size_ = 0;
  std::string_view changes_;
  uint32_t offset_ = 0;  // Where the next entry begins.
};

// `stored` is the checksum and the payload.
bool EntryMatches(RegionId region_id, Term term, Index index, std::string_view stored);

}  // namespace flotilla::raftlog

#endif  // FLOTILLA_COMMON_RAFTLOG_SEGMENT_FORMAT_H_
