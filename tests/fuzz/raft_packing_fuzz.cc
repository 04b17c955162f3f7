// Packed Raft messages from the wire: each one that is taken would also be taken as an envelope,
// and is packed and unpacked again unchanged.
#include "common/base/check.h"
#include "common/transport/raft_codec.h"
#include "common/transport/raft_packing.h"
#include "flotilla/raft.pb.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

void CheckUnpacked(const net::Envelope& envelope) {
  raft::v1::Envelope wire;
  rpc::EncodeEnvelope(envelope, &wire);
  CHECK_OK(rpc::DecodeEnvelope(&wire, StoreId(1), StoreId(2)).status());
  raft::v1::PackedMessages packed;
  CHECK(rpc::TryPack(envelope, &packed));
  CHECK_OK(rpc::Unpack(packed, StoreId(1), StoreId(2),
                       [&](net::Envelope&& again) { CHECK(again.message == envelope.message); }));
}

class RaftPackingTarget final : public FuzzTarget {
 public:
  void Run(std::string_view input) override {
    raft::v1::PackedMessages packed;
    if (!packed.ParseFromArray(input.data(), static_cast<int>(input.size()))) return;
    rpc::Unpack(packed, StoreId(1), StoreId(2), [](net::Envelope&& envelope) {
      CheckUnpacked(envelope);
    }).IgnoreError();
  }

  std::vector<std::string> Seeds() const override {
    const raft::Entry entry{Term(7), Index(10), raft::EntryType::kNormal, Bytes("x")};
    const raft::MessageBody bodies[] = {raft::AppendRequest{{Term(6), Index(9)}, Index(9), {entry}},
                                        raft::AppendResponse{Index(9)},
                                        raft::Heartbeat{Index(9), 3}, raft::HeartbeatResponse{3}};
    std::vector<std::string> seeds;
    raft::v1::PackedMessages packed;
    for (const raft::MessageBody& body : bodies) {
      net::Envelope envelope;
      envelope.region_id = RegionId(5);
      envelope.message = {PeerId(1), PeerId(2), Term(7), body};
      CHECK(rpc::TryPack(envelope, &packed));
      seeds.push_back(packed.SerializeAsString());
    }
    return seeds;
  }
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeRaftPackingTarget() {
  return std::make_unique<RaftPackingTarget>();
}

}  // namespace flotilla::fuzz
