// Translates field by field; the exhaustive visit makes a new kind of message a compile error here.

#include "common/transport/raft_codec.h"

#include <fmt/format.h>
#include <google/protobuf/repeated_field.h>
#include <zstd.h>

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "common/base/status_macros.h"
#include "common/raft/membership.h"
#include "flotilla/raft.pb.h"

namespace flotilla::rpc {
namespace {

namespace wire = raft::v1;

template <typename... Fs>
struct Overloaded : Fs... {
  using Fs::operator()...;
};
template <typename... Fs>
Overloaded(Fs...) -> Overloaded<Fs...>;

void EncodeId(const raft::EntryId& id, wire::EntryId* out) {
  out->set_term(id.term.value());
  out->set_index(id.index.value());
}

raft::EntryId DecodeId(const wire::EntryId& in) { return {Term(in.term()), Index(in.index())}; }

void EncodeEntries(const raft::EntryList& entries,
                   google::protobuf::RepeatedPtrField<wire::Entry>* out) {
  out->Reserve(static_cast<int>(entries.size()));
  for (const raft::Entry& entry : entries) {
    wire::Entry* to = out->Add();
    to->set_term(entry.term.value());
    to->set_index(entry.index.value());
    to->set_type(static_cast<wire::EntryType>(entry.type));
    // set_data would make a string of it first.
    to->mutable_data()->assign(entry.data.view());
  }
}

absl::StatusOr<raft::EntryList> DecodeEntries(google::protobuf::RepeatedPtrField<wire::Entry>* in) {
  raft::EntryList entries;
  entries.reserve(in->size());
  for (wire::Entry& from : *in) {
    if (!wire::EntryType_IsValid(from.type())) {
      return absl::InvalidArgumentError(
          fmt::format("entry {} has the unknown type {}", from.index(), int{from.type()}));
    }
    entries.push_back({Term(from.term()), Index(from.index()),
                       static_cast<raft::EntryType>(from.type()),
                       Bytes(std::move(*from.mutable_data()))});
  }
  return entries;
}

void EncodePeers(const std::vector<PeerId>& peers, google::protobuf::RepeatedField<uint64_t>* out) {
  for (const PeerId peer : peers) out->Add(peer.value());
}

std::vector<PeerId> DecodePeers(const google::protobuf::RepeatedField<uint64_t>& in) {
  std::vector<PeerId> peers;
  peers.reserve(in.size());
  for (const uint64_t peer : in) peers.emplace_back(peer);
  return peers;
}

void EncodeSnapshot(const raft::Snapshot& snapshot, wire::InstallSnapshot* out) {
  out->set_index(snapshot.meta.index.value());
  out->set_term(snapshot.meta.term.value());
  const raft::ConfState& state = snapshot.meta.conf_state;
  EncodePeers(state.voters, out->mutable_conf_state()->mutable_voters());
  EncodePeers(state.voters_outgoing, out->mutable_conf_state()->mutable_voters_outgoing());
  EncodePeers(state.learners, out->mutable_conf_state()->mutable_learners());
  EncodePeers(state.learners_next, out->mutable_conf_state()->mutable_learners_next());
  out->mutable_conf_state()->set_auto_leave(state.auto_leave);
  out->mutable_data()->assign(snapshot.data.view());
}

raft::Snapshot DecodeSnapshot(wire::InstallSnapshot* in) {
  raft::Snapshot snapshot;
  snapshot.meta.index = Index(in->index());
  snapshot.meta.term = Term(in->term());
  raft::ConfState& state = snapshot.meta.conf_state;
  state.voters = DecodePeers(in->conf_state().voters());
  state.voters_outgoing = DecodePeers(in->conf_state().voters_outgoing());
  state.learners = DecodePeers(in->conf_state().learners());
  state.learners_next = DecodePeers(in->conf_state().learners_next());
  state.auto_leave = in->conf_state().auto_leave();
  snapshot.data = Bytes(std::move(*in->mutable_data()));
  return snapshot;
}

void EncodeBody(const raft::MessageBody& body, wire::Message* out) {
  std::visit(Overloaded{[&](const raft::VoteRequest& m) {
                          auto* to = out->mutable_vote_request();
                          to->set_pre_vote(m.pre_vote);
                          EncodeId(m.last, to->mutable_last());
                          to->set_leadership_transfer(m.leadership_transfer);
                          EncodeId(m.commit, to->mutable_commit());
                        },
                        [&](const raft::VoteResponse& m) {
                          auto* to = out->mutable_vote_response();
                          to->set_pre_vote(m.pre_vote);
                          to->set_rejected(m.rejected);
                          EncodeId(m.commit, to->mutable_commit());
                        },
                        [&](const raft::AppendRequest& m) {
                          auto* to = out->mutable_append_request();
                          EncodeId(m.prev, to->mutable_prev());
                          to->set_commit(m.commit.value());
                          EncodeEntries(m.entries, to->mutable_entries());
                        },
                        [&](const raft::AppendResponse& m) {
                          out->mutable_append_response()->set_index(m.index.value());
                        },
                        [&](const raft::AppendRejection& m) {
                          auto* to = out->mutable_append_rejection();
                          to->set_rejected_index(m.rejected_index.value());
                          EncodeId(m.hint, to->mutable_hint());
                        },
                        [&](const raft::Heartbeat& m) {
                          auto* to = out->mutable_heartbeat();
                          to->set_commit(m.commit.value());
                          to->set_round(m.round);
                        },
                        [&](const raft::HeartbeatResponse& m) {
                          out->mutable_heartbeat_response()->set_round(m.round);
                        },
                        [&](const raft::InstallSnapshot& m) {
                          EncodeSnapshot(m.snapshot, out->mutable_install_snapshot());
                        },
                        [&](const raft::TimeoutNow&) { out->mutable_timeout_now(); },
                        [&](const raft::TransferLeaderRequest& m) {
                          out->mutable_transfer_leader_request()->set_target(m.target.value());
                        },
                        [&](const raft::ForwardedProposal& m) {
                          EncodeEntries(m.entries,
                                        out->mutable_forwarded_proposal()->mutable_entries());
                        },
                        [&](const raft::ReadIndexRequest& m) {
                          out->mutable_read_index_request()->set_read_id(m.read_id.value());
                        },
                        [&](const raft::ReadIndexResponse& m) {
                          out->mutable_read_index_response()->set_read_id(m.read_id.value());
                          out->mutable_read_index_response()->set_index(m.index.value());
                        }},
             body);
}

absl::StatusOr<raft::AppendRequest> DecodeAppend(wire::AppendRequest* in) {
  raft::AppendRequest append;
  append.prev = DecodeId(in->prev());
  append.commit = Index(in->commit());
  ASSIGN_OR_RETURN(append.entries, DecodeEntries(in->mutable_entries()));
  return append;
}

absl::Status CheckEntries(const raft::AppendRequest& append) {
  raft::EntryId before = append.prev;
  for (const raft::Entry& entry : append.entries) {
    ++before.index;
    if (entry.index != before.index) {
      return absl::InvalidArgumentError(
          fmt::format("append after index {} has entry {} where {} must be", append.prev.index,
                      entry.index, before.index));
    }
    if (entry.term < before.term) {
      return absl::InvalidArgumentError(fmt::format("entry {} has term {}, after one of term {}",
                                                    entry.index, entry.term, before.term));
    }
    before.term = entry.term;
  }
  return absl::OkStatus();
}

absl::StatusOr<raft::MessageBody> DecodeBody(wire::Message* in) {
  switch (in->body_case()) {
    case wire::Message::kVoteRequest: {
      const wire::VoteRequest& m = in->vote_request();
      return raft::VoteRequest{m.pre_vote(), DecodeId(m.last()), m.leadership_transfer(),
                               DecodeId(m.commit())};
    }
    case wire::Message::kVoteResponse: {
      const wire::VoteResponse& m = in->vote_response();
      return raft::VoteResponse{m.pre_vote(), m.rejected(), DecodeId(m.commit())};
    }
    case wire::Message::kAppendRequest:
      return DecodeAppend(in->mutable_append_request());
    case wire::Message::kAppendResponse:
      return raft::AppendResponse{Index(in->append_response().index())};
    case wire::Message::kAppendRejection: {
      const wire::AppendRejection& m = in->append_rejection();
      return raft::AppendRejection{Index(m.rejected_index()), DecodeId(m.hint())};
    }
    case wire::Message::kHeartbeat: {
      const wire::Heartbeat& m = in->heartbeat();
      return raft::Heartbeat{Index(m.commit()), m.round()};
    }
    case wire::Message::kHeartbeatResponse: {
      const wire::HeartbeatResponse& m = in->heartbeat_response();
      return raft::HeartbeatResponse{m.round()};
    }
    case wire::Message::kInstallSnapshot:
      return raft::InstallSnapshot{DecodeSnapshot(in->mutable_install_snapshot())};
    case wire::Message::kTimeoutNow:
      return raft::TimeoutNow{};
    case wire::Message::kTransferLeaderRequest:
      return raft::TransferLeaderRequest{PeerId(in->transfer_leader_request().target())};
    case wire::Message::kForwardedProposal: {
      ASSIGN_OR_RETURN(auto entries,
                       DecodeEntries(in->mutable_forwarded_proposal()->mutable_entries()));
      if (entries.empty()) return absl::InvalidArgumentError("an empty forwarded proposal");
      return raft::ForwardedProposal{std::move(entries)};
    }
    case wire::Message::kReadIndexRequest:
      return raft::ReadIndexRequest{raft::ReadId(in->read_index_request().read_id())};
    case wire::Message::kReadIndexResponse: {
      const wire::ReadIndexResponse& m = in->read_index_response();
      return raft::ReadIndexResponse{raft::ReadId(m.read_id()), Index(m.index())};
    }
    case wire::Message::BODY_NOT_SET:
      break;
  }
  return absl::InvalidArgumentError("the message has no body, or one of an unknown kind");
}

uint64_t Largest(const raft::EntryId& id) { return std::max(id.term.value(), id.index.value()); }

// The largest term, index or round in a body. Those of entries follow from the end of their append.
uint64_t LargestNumber(const raft::MessageBody& body) {
  return std::visit(
      Overloaded{
          [](const raft::VoteRequest& m) { return std::max(Largest(m.last), Largest(m.commit)); },
          [](const raft::VoteResponse& m) { return Largest(m.commit); },
          [](const raft::AppendRequest& m) {
            const uint64_t end = m.prev.index.value() + m.entries.size();
            return std::max({Largest(m.prev), m.commit.value(), end});
          },
          [](const raft::AppendResponse& m) { return m.index.value(); },
          [](const raft::AppendRejection& m) {
            return std::max(m.rejected_index.value(), Largest(m.hint));
          },
          [](const raft::Heartbeat& m) { return std::max(m.commit.value(), m.round); },
          [](const raft::HeartbeatResponse& m) { return m.round; },
          [](const raft::InstallSnapshot& m) { return m.snapshot.meta.index.value(); },
          [](const raft::ReadIndexResponse& m) { return m.index.value(); },
          [](const auto&) { return uint64_t{0}; }},
      body);
}

// Messages that no peer can have sent in any state: corrupt or forged.
absl::Status CheckMessage(const raft::Message& message) {
  if (message.from == message.to) {
    return absl::InvalidArgumentError(fmt::format("message from peer {} to itself", message.from));
  }
  if (std::max(message.term.value(), LargestNumber(message.body)) > net::kMaxRaftNumber) {
    return absl::InvalidArgumentError(fmt::format(
        "message from peer {} of term {}: a term, index or round is more than {}, which no group "
        "reaches",
        message.from, message.term, net::kMaxRaftNumber));
  }
  Term newest;
  if (const auto* append = std::get_if<raft::AppendRequest>(&message.body)) {
    RETURN_IF_ERROR(CheckEntries(*append));
    newest = append->entries.empty() ? append->prev.term : append->entries.back().term;
  } else if (const auto* install = std::get_if<raft::InstallSnapshot>(&message.body)) {
    newest = install->snapshot.meta.term;
    RETURN_IF_ERROR(raft::ValidateConfState(install->snapshot.meta.conf_state));
  }
  if (newest > message.term) {
    return absl::InvalidArgumentError(
        fmt::format("a leader of term {} sends an entry of term {}", message.term, newest));
  }
  return absl::OkStatus();
}

// It bounds the time of the sender's loop, and the memory that a damaged frame can ask for.
constexpr size_t kMaxCompressedBatch = 16 << 20;

// Empty: the frame is damaged.
std::string ContentOf(const std::string& frame) {
  const uint64_t size = ZSTD_getFrameContentSize(frame.data(), frame.size());
  if (size > kMaxCompressedBatch) return "";
  std::string content(size, '\0');
  if (ZSTD_decompress(content.data(), size, frame.data(), frame.size()) != size) content.clear();
  return content;
}

}  // namespace

void EncodeEnvelope(const net::Envelope& envelope, raft::v1::Envelope* out) {
  out->set_region_id(envelope.region_id.value());
  out->set_conf_ver(envelope.epoch.conf_ver);
  out->set_version(envelope.epoch.version);
  if (!envelope.context.empty()) {
    const std::string_view context = envelope.context.view();
    out->set_context(context.data(), context.size());
  }
  out->set_disk_full(envelope.disk_full);
  out->set_lease_ms(envelope.lease_ms);
  out->set_log_needed_from(envelope.log_needed_from.value());
  out->set_session_epoch(envelope.session_epoch);
  out->set_framed_messages(envelope.framed_messages);
  wire::Message* message = out->mutable_message();
  message->set_from(envelope.message.from.value());
  message->set_to(envelope.message.to.value());
  message->set_term(envelope.message.term.value());
  EncodeBody(envelope.message.body, message);
}

void AddToBatch(const net::Envelope& envelope, raft::v1::EnvelopeBatch* out) {
  if (net::IsProbe(envelope)) {
    out->add_probes()->assign(envelope.context.view());
  } else {
    EncodeEnvelope(envelope, out->add_envelopes());
  }
}

absl::Status CheckEnvelope(const net::Envelope& envelope) {
  // Its reader checks its rows.
  if (net::IsFrame(envelope) && !net::IsProbe(envelope)) return absl::OkStatus();
  const raft::Message& message = envelope.message;
  if (envelope.region_id == RegionId() || message.from == PeerId() || message.to == PeerId()) {
    return absl::InvalidArgumentError(
        fmt::format("envelope for region {} from peer {} to peer {}: none may be 0",
                    envelope.region_id, message.from, message.to));
  }
  return CheckMessage(message);
}

absl::StatusOr<net::Envelope> DecodeEnvelope(raft::v1::Envelope* in, StoreId from, StoreId to) {
  wire::Message* message = in->mutable_message();
  net::Envelope envelope;
  envelope.region_id = RegionId(in->region_id());
  envelope.from_store = from;
  envelope.to_store = to;
  envelope.epoch = {in->conf_ver(), in->version()};
  if (!in->context().empty()) envelope.context = Bytes(std::move(*in->mutable_context()));
  envelope.disk_full = in->disk_full();
  envelope.lease_ms = in->lease_ms();
  envelope.log_needed_from = Index(in->log_needed_from());
  envelope.session_epoch = in->session_epoch();
  envelope.framed_messages = in->framed_messages();
  envelope.message.from = PeerId(message->from());
  envelope.message.to = PeerId(message->to());
  envelope.message.term = Term(message->term());
  ASSIGN_OR_RETURN(envelope.message.body, DecodeBody(message));
  RETURN_IF_ERROR(CheckEnvelope(envelope));
  return envelope;
}

void SealBatch(const raft::v1::EnvelopeBatch& batch, raft::v1::CheckedBatch* out) {
  batch.SerializeToString(out->mutable_batch());
  out->set_checksum(Xxh3(out->batch()));
}

bool TryCompress(raft::v1::CheckedBatch& sealed) {
  const std::string& plain = sealed.batch();
  if (plain.size() > kMaxCompressedBatch) return false;
  std::string frame(plain.size() - plain.size() / 8, '\0');
  const size_t size = ZSTD_compress(frame.data(), frame.size(), plain.data(), plain.size(), 1);
  if (ZSTD_isError(size) != 0) return false;
  frame.resize(size);
  sealed.set_batch(std::move(frame));
  sealed.set_is_compressed(true);
  return true;
}

absl::Status OpenBatch(const raft::v1::CheckedBatch& sealed, raft::v1::EnvelopeBatch* out) {
  const std::string content = sealed.is_compressed() ? ContentOf(sealed.batch()) : "";
  const std::string& plain = sealed.is_compressed() ? content : sealed.batch();
  if (Xxh3(plain) != sealed.checksum() || !out->ParseFromString(plain)) {
    return absl::DataLossError(ToAbsl(fmt::format(
        "a batch of raft messages, {} bytes, was damaged in transit", sealed.batch().size())));
  }
  return absl::OkStatus();
}

size_t EnvelopeBytes(const net::Envelope& envelope) {
  constexpr size_t kFixedBytes = 64;
  constexpr size_t kEntryBytes = 24;
  size_t bytes = kFixedBytes + envelope.context.size();
  const auto add_entries = [&bytes](const raft::EntryList& entries) {
    for (const raft::Entry& entry : entries) bytes += kEntryBytes + entry.data.size();
  };
  if (const auto* append = std::get_if<raft::AppendRequest>(&envelope.message.body)) {
    add_entries(append->entries);
  } else if (const auto* forward = std::get_if<raft::ForwardedProposal>(&envelope.message.body)) {
    add_entries(forward->entries);
  } else if (const auto* install = std::get_if<raft::InstallSnapshot>(&envelope.message.body)) {
    bytes += install->snapshot.data.size();
  }
  return bytes;
}

}  // namespace flotilla::rpc
