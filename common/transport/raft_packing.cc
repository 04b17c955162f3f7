#include "common/transport/raft_packing.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <string_view>
#include <utility>
#include <variant>

#include "common/base/status_macros.h"
#include "common/transport/raft_codec.h"
#include "flotilla/raft.pb.h"

namespace flotilla::rpc {
namespace {

using Packed = raft::v1::PackedMessages;

void AddNumbers(std::initializer_list<uint64_t> numbers, Packed* out) {
  out->mutable_numbers()->Add(numbers.begin(), numbers.end());
}

void AddHead(Packed::Kind kind, const net::Envelope& envelope, Packed* out) {
  const raft::Message& message = envelope.message;
  AddNumbers({static_cast<uint64_t>(kind), envelope.region_id.value(), envelope.epoch.conf_ver,
              envelope.epoch.version, envelope.lease_ms, 0, message.from.value(),
              message.to.value(), message.term.value()},
             out);
}

bool HasOnlyCommands(const raft::AppendRequest& append) {
  return std::all_of(append.entries.begin(), append.entries.end(), [](const raft::Entry& entry) {
    return entry.type == raft::EntryType::kNormal;
  });
}

// Reading past the end gives zeros and empty strings, and is remembered.
class PackedReader {
 public:
  explicit PackedReader(const Packed& in) : in_(in), data_(in.data()) {}

  bool AtEnd() const { return next_ == in_.numbers_size(); }
  bool is_cut_short() const { return is_cut_short_; }
  bool has_data() const { return !data_.empty(); }

  uint64_t Number() {
    is_cut_short_ |= AtEnd();
    return AtEnd() ? 0 : in_.numbers(next_++);
  }
  Bytes Data(uint64_t size) {
    is_cut_short_ |= size > data_.size();
    const std::string_view data = data_.substr(0, size);
    data_.remove_prefix(data.size());
    return Bytes(data);
  }

 private:
  const Packed& in_;
  std::string_view data_;
  int next_ = 0;
  bool is_cut_short_ = false;
};

void UnpackAppend(PackedReader& in, raft::AppendRequest& append) {
  append.prev = {Term(in.Number()), Index(in.Number())};
  append.commit = Index(in.Number());
  Index index = append.prev.index;
  for (uint64_t left = in.Number(); left > 0 && !in.is_cut_short(); --left) {
    append.entries.push_back(
        {Term(in.Number()), ++index, raft::EntryType::kNormal, in.Data(in.Number())});
  }
}

absl::Status UnpackOne(PackedReader& in, net::Envelope& envelope) {
  const uint64_t kind = in.Number();
  envelope.region_id = RegionId(in.Number());
  envelope.epoch = {in.Number(), in.Number()};
  envelope.lease_ms = static_cast<uint32_t>(in.Number());
  in.Number();
  raft::Message& message = envelope.message;
  message.from = PeerId(in.Number());
  message.to = PeerId(in.Number());
  message.term = Term(in.Number());
  switch (kind) {
    case Packed::APPEND_REQUEST:
      UnpackAppend(in, message.body.emplace<raft::AppendRequest>());
      break;
    case Packed::APPEND_RESPONSE:
      message.body = raft::AppendResponse{Index(in.Number())};
      break;
    case Packed::HEARTBEAT:
      message.body = raft::Heartbeat{Index(in.Number()), in.Number()};
      break;
    case Packed::HEARTBEAT_RESPONSE:
      message.body = raft::HeartbeatResponse{in.Number()};
      break;
    case Packed::FRAME:
      envelope.framed_messages = std::max(1u, static_cast<uint32_t>(in.Number()));
      envelope.context = in.Data(in.Number());
      message.body = raft::AppendResponse{};
      break;
    default:
      return absl::InvalidArgumentError(fmt::format("packed message of the unknown kind {}", kind));
  }
  if (in.is_cut_short()) return absl::InvalidArgumentError("a packed message is cut short");
  return CheckEnvelope(envelope);
}

}  // namespace

void ReserveForPacking(size_t messages, size_t bytes, Packed* out) {
  constexpr size_t kNumbersOfOneEntry = 15;
  out->mutable_numbers()->Reserve(static_cast<int>(messages * kNumbersOfOneEntry));
  out->mutable_data()->reserve(bytes);
}

bool TryPack(const net::Envelope& envelope, Packed* out) {
  if (net::IsFrame(envelope)) {
    AddHead(Packed::FRAME, envelope, out);
    AddNumbers({envelope.framed_messages, envelope.context.size()}, out);
    out->mutable_data()->append(envelope.context.view());
    return true;
  }
  if (!envelope.context.empty() || envelope.disk_full || envelope.log_needed_from != Index() ||
      envelope.session_epoch != 0) {
    return false;
  }
  const raft::MessageBody& body = envelope.message.body;
  if (const auto* append = std::get_if<raft::AppendRequest>(&body)) {
    if (!HasOnlyCommands(*append)) return false;
    AddHead(Packed::APPEND_REQUEST, envelope, out);
    AddNumbers({append->prev.term.value(), append->prev.index.value(), append->commit.value(),
                append->entries.size()},
               out);
    for (const raft::Entry& entry : append->entries) {
      AddNumbers({entry.term.value(), entry.data.size()}, out);
      out->mutable_data()->append(entry.data.view());
    }
  } else if (const auto* appended = std::get_if<raft::AppendResponse>(&body)) {
    AddHead(Packed::APPEND_RESPONSE, envelope, out);
    AddNumbers({appended->index.value()}, out);
  } else if (const auto* heartbeat = std::get_if<raft::Heartbeat>(&body)) {
    AddHead(Packed::HEARTBEAT, envelope, out);
    AddNumbers({heartbeat->commit.value(), heartbeat->round}, out);
  } else if (const auto* answer = std::get_if<raft::HeartbeatResponse>(&body)) {
    AddHead(Packed::HEARTBEAT_RESPONSE, envelope, out);
    AddNumbers({answer->round}, out);
  } else {
    return false;
  }
  return true;
}

absl::Status Unpack(const Packed& in, StoreId from, StoreId to,
                    absl::FunctionRef<void(net::Envelope&&)> take) {
  PackedReader reader(in);
  while (!reader.AtEnd()) {
    net::Envelope envelope;
    envelope.from_store = from;
    envelope.to_store = to;
    RETURN_IF_ERROR(UnpackOne(reader, envelope));
    take(std::move(envelope));
  }
  if (reader.has_data()) return absl::InvalidArgumentError("packed data belong to no entry");
  return absl::OkStatus();
}

}  // namespace flotilla::rpc
