#include "common/net/frame.h"

#include <utility>
#include <variant>

#include "common/base/coding.h"
#include "common/net/stored_entry.h"

namespace flotilla::net {

namespace {

bool HasOnlyItsMessage(const Envelope& envelope) {
  return envelope.context.empty() && !envelope.disk_full;
}

}  // namespace

Row::Row(const Envelope& append)
    : region_id(append.region_id),
      epoch(append.epoch),
      from(append.message.from),
      to(append.message.to),
      last{append.message.term,
           std::get<raft::AppendRequest>(append.message.body).entries.back().index} {}

bool Row::IsAcceptedBy(const Envelope& response) const {
  const raft::Message& message = response.message;
  const auto* const accepted = std::get_if<raft::AppendResponse>(&message.body);
  return accepted != nullptr && raft::EntryId{message.term, accepted->index} == last &&
         response.region_id == region_id && message.from == to && message.to == from &&
         HasOnlyItsMessage(response);
}

Envelope Row::Acceptance(StoreId follower, StoreId leader) const {
  return {.region_id = region_id,
          .from_store = follower,
          .to_store = leader,
          .epoch = epoch,
          .context = {},
          .log_needed_from = {},
          .message = {to, from, last.term, raft::AppendResponse{last.index}}};
}

RowBody RowBody::Of(const Envelope& append) {
  const auto& request = std::get<raft::AppendRequest>(append.message.body);
  return {request.prev, request.commit, {request.entries.data(), request.entries.size()}};
}

bool FitsRow(const Envelope& envelope) {
  const auto* const append = std::get_if<raft::AppendRequest>(&envelope.message.body);
  if (append == nullptr || append->entries.empty() || !HasOnlyItsMessage(envelope)) return false;
  size_t bytes = 0;
  for (const raft::Entry& entry : append->entries) {
    if (entry.type != raft::EntryType::kNormal || entry.term != envelope.message.term) return false;
    bytes += entry.data.size();
  }
  return bytes <= kMaxRowBytes;
}

void FrameWriter::Begin(const FrameHead& head) {
  bytes_.clear();
  data_.clear();
  rows_.clear();
  PutVarints(bytes_, static_cast<uint64_t>(head.kind), head.workers, head.id);
}

void FrameWriter::AddRow(const Row& row, const RowBody& body) {
  PutVarints(rows_, row.region_id.value(), row.epoch.conf_ver, row.epoch.version, row.from.value(),
             row.to.value(), row.last.term.value(), body.prev.term.value(), body.prev.index.value(),
             body.commit.value(), uint64_t{body.entries.size()});
  for (const raft::Entry& entry : body.entries) {
    PutVarint64(rows_, entry.data.size());
    AppendStored(data_, row.region_id, entry);
  }
  ++row_count_;
}

void FrameWriter::AddToRun(uint64_t frame, uint64_t row) {
  if (frame != run_.frame || row != run_.first + run_.count) {
    EndRun();
    run_ = {.frame = frame, .first = row};
  }
  ++run_.count;
}

void FrameWriter::EndRun() {
  if (run_.count > 0) PutVarints(bytes_, run_.frame, run_.first, run_.count);
  run_ = {};
}

Envelope FrameWriter::Take(StoreId from, StoreId to, RegionId route) {
  EndRun();
  Envelope frame;
  frame.region_id = route;
  frame.from_store = from;
  frame.to_store = to;
  if (row_count_ > 0) PutVarint64(bytes_, data_.size());
  frame.context = Bytes::Join({bytes_, data_, rows_});
  frame.framed_messages = row_count_ == 0 ? 1 : std::exchange(row_count_, 0);
  frame.message.body = raft::AppendResponse{};
  return frame;
}

FrameReader::FrameReader(const Envelope& frame) : frame_(frame), rest_(frame.context.view()) {
  const uint64_t kind = Number();
  is_malformed_ |= kind < static_cast<uint64_t>(FrameKind::kAppends) ||
                   kind > static_cast<uint64_t>(FrameKind::kCommits);
  if (!is_malformed_) head_ = {static_cast<FrameKind>(kind), Number(), Number()};
  if (!is_malformed_ && head_.kind == FrameKind::kAppends && !rest_.empty())
    is_malformed_ = !GetLengthPrefixed(rest_, data_);
}

uint64_t FrameReader::Number() {
  uint64_t number = 0;
  is_malformed_ |= !GetVarint64(rest_, number) || number > kMaxRaftNumber;
  return number;
}

bool FrameReader::Next(Envelope& append) {
  is_malformed_ |= rest_.empty() && !data_.empty();
  if (is_malformed_ || rest_.empty() || head_.kind != FrameKind::kAppends) return false;
  append.region_id = RegionId(Number());
  append.from_store = frame_.from_store;
  append.to_store = frame_.to_store;
  append.epoch = {Number(), Number()};
  raft::Message& message = append.message;
  message.from = PeerId(Number());
  message.to = PeerId(Number());
  message.term = Term(Number());
  auto& request = message.body.emplace<raft::AppendRequest>();
  request.prev = {Term(Number()), Index(Number())};
  request.commit = Index(Number());
  Index index = request.prev.index;
  for (uint64_t left = Number(); left > 0; --left) {
    const uint64_t bytes = kChecksumBytes + Number();
    is_malformed_ |= bytes > data_.size();
    if (is_malformed_) return false;
    request.entries.push_back(
        EntryIn(frame_.context, {message.term, ++index}, data_.substr(0, bytes)));
    data_.remove_prefix(bytes);
  }
  is_malformed_ |= request.entries.empty() || index.value() > kMaxRaftNumber ||
                   request.prev.term > message.term || append.region_id == RegionId() ||
                   message.from == PeerId() || message.to == PeerId() || message.from == message.to;
  return !is_malformed_;
}

bool FrameReader::Next(Run& run) {
  if (is_malformed_ || rest_.empty() || head_.kind == FrameKind::kAppends) return false;
  run = {Number(), Number(), Number()};
  return !is_malformed_;
}

}  // namespace flotilla::net
