#include "common/multiraft/command_frame.h"

#include "absl/strings/str_format.h"
#include "common/base/coding.h"
#include "common/net/frame.h"

namespace flotilla::multiraft {

void CommandFrameBuilder::Add(std::string_view command) {
  if (frame_.empty()) {
    frame_.reserve(net::kChecksumBytes + command.size() + kCommandFrameOverhead);
    frame_.resize(net::kChecksumBytes);
    frame_.push_back(kCommandFrameVersion);
  }
  PutLengthPrefixed(frame_, command);
}

Bytes CommandFrameBuilder::Take() {
  Bytes frame(std::string_view(frame_).substr(frame_.size() - ByteSize()));
  Clear();
  return frame;
}

raft::Entry CommandFrameBuilder::TakeEntry(RegionId region_id, raft::EntryId id) {
  // No row will carry it, so its checksum is left to the log writer's thread.
  if (ByteSize() > net::kMaxRowBytes) return {id.term, id.index, raft::EntryType::kNormal, Take()};
  net::FillChecksum(region_id, id, frame_);
  const Bytes stored(frame_);
  Clear();
  return net::EntryIn(stored, id, stored.view());
}

void CommandFrameBuilder::Clear() {
  constexpr size_t kMaxKeptBytes = 1 << 20;
  frame_.clear();
  if (frame_.capacity() > kMaxKeptBytes) frame_.shrink_to_fit();
}

CommandFrameReader::CommandFrameReader(std::string_view frame) : rest_(frame) {
  if (rest_.empty()) return;
  if (rest_.front() != kCommandFrameVersion) {
    status_ =
        absl::DataLossError(absl::StrFormat("command frame of %d bytes has version %d, not %d",
                                            frame.size(), rest_.front(), kCommandFrameVersion));
    rest_ = {};
    return;
  }
  rest_.remove_prefix(1);
}

bool CommandFrameReader::Next(std::string_view& command) {
  if (rest_.empty()) return false;
  if (GetLengthPrefixed(rest_, command)) return true;
  status_ = absl::DataLossError("command frame ends in the middle of a command");
  rest_ = {};
  return false;
}

}  // namespace flotilla::multiraft
