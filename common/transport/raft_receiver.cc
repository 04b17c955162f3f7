#include "common/transport/raft_receiver.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/transport/raft_codec.h"
#include "common/transport/raft_packing.h"
#include "flotilla/raft.pb.h"

namespace flotilla::rpc {
namespace {

// One stream from another store.
class Exchange final
    : public TypedStreamHandler<raft::v1::CheckedBatch, raft::v1::ExchangeResponse> {
 public:
  Exchange(const RaftReceiver* receiver, std::shared_ptr<StreamControl> control, std::string zone)
      : receiver_(receiver), control_(std::move(control)), zone_(std::move(zone)) {}

  // Raft resends lost messages.
  bool EndsOnlyWhenQuiet() const override { return false; }
  void OnClosed(const absl::Status& /*status*/) override {}

 protected:
  void OnMessage(raft::v1::CheckedBatch* batch) override {
    const absl::Status status = receiver_->Deliver(*batch);
    if (status.ok()) {
      owes_answer_ |= batch->acknowledge();
      return;
    }
    LOG_WARN("raft stream from {} is refused: {}", control_->peer(), status.ToString());
    control_->Close(status);
  }
  bool Fill(raft::v1::ExchangeResponse* response) override {
    // Senders of release 0.5.0 pack no messages without it.
    response->set_reads_packed(owes_answer_);
    if (owes_answer_) response->set_zone(zone_);
    return std::exchange(owes_answer_, false);
  }

 private:
  const RaftReceiver* const receiver_;
  const std::shared_ptr<StreamControl> control_;
  const std::string zone_;
  bool owes_answer_ = false;
};

}  // namespace

RaftReceiver::RaftReceiver(StoreId store_id, ClusterId cluster_id, net::MessageHandler handler,
                           metrics::Registry* registry, env::WakeGate* gate)
    : store_id_(store_id),
      cluster_id_(cluster_id),
      handler_(std::move(handler)),
      gate_(gate),
      received_(
          registry->AddCounter("flotilla_raft_messages_received_total", "Raft messages received")),
      malformed_(registry->AddCounter("flotilla_raft_messages_malformed_total",
                                      "Received Raft messages that could not be decoded")),
      damaged_(registry->AddCounter("flotilla_raft_batches_damaged_total",
                                    "Received batches of Raft messages with a checksum mismatch")),
      misdirected_(registry->AddCounter(
          "flotilla_raft_batches_misdirected_total",
          "Received batches of Raft messages for another store or from another cluster")) {}

StreamAcceptor RaftReceiver::acceptor(std::string zone) {
  return [this, zone = std::move(zone)](std::shared_ptr<StreamControl> control) {
    return std::make_shared<Exchange>(this, std::move(control), zone);
  };
}

absl::Status RaftReceiver::Deliver(const raft::v1::CheckedBatch& sealed) const {
  raft::v1::EnvelopeBatch batch;
  if (absl::Status opened = OpenBatch(sealed, &batch); !opened.ok()) {
    damaged_.Increment();
    return opened;
  }
  if (batch.to_store() != store_id_.value()) {
    misdirected_.Increment();
    return absl::FailedPreconditionError(ToAbsl(
        fmt::format("the batch is for store {}, this is store {}", batch.to_store(), store_id_)));
  }
  const ClusterId own = *cluster_id_;
  if (batch.cluster_id() != 0 && own != ClusterId(0) && batch.cluster_id() != own.value()) {
    misdirected_.Increment();
    return absl::FailedPreconditionError(ToAbsl(
        fmt::format("the batch is from cluster {}, this is cluster {}", batch.cluster_id(), own)));
  }
  DeliverMessages(batch);
  return absl::OkStatus();
}

void RaftReceiver::DeliverMessages(raft::v1::EnvelopeBatch& batch) const {
  const StoreId from(batch.from_store());
  const auto drop = [&](const absl::Status& malformed) {
    malformed_.Increment();
    LOG_WARN("raft message from store {} is dropped: {}", from, malformed.ToString());
  };
  double count = batch.probes_size();
  const env::WakeGate::Hold hold(gate_);
  for (std::string& probe : *batch.mutable_probes())
    handler_(net::MakeProbe(from, store_id_, Bytes(probe)));
  const auto deliver = [&](net::Envelope&& envelope) {
    count += std::max(1u, envelope.framed_messages);
    handler_(std::move(envelope));
  };
  if (const absl::Status status = Unpack(batch.packed(), from, store_id_, deliver); !status.ok())
    drop(status);
  for (raft::v1::Envelope& wire : *batch.mutable_envelopes()) {
    absl::StatusOr<net::Envelope> envelope = DecodeEnvelope(&wire, from, store_id_);
    envelope.ok() ? deliver(*std::move(envelope)) : drop(envelope.status());
  }
  received_.Increment(count);
}

}  // namespace flotilla::rpc
