// Frames from the wire: each row that is taken would also be taken as an envelope, and is written
// and read again unchanged.
#include "common/base/check.h"
#include "common/net/frame.h"
#include "common/transport/raft_codec.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

net::Envelope FrameOf(const net::Envelope& append) {
  net::FrameWriter writer;
  writer.Begin({net::FrameKind::kAppends, 1, 99});
  writer.AddRow(net::Row(append), net::RowBody::Of(append));
  return writer.Take(StoreId(1), StoreId(2), append.region_id);
}

class RaftFrameTarget final : public FuzzTarget {
 public:
  void Run(std::string_view input) override {
    net::Envelope frame;
    frame.context = Bytes(input);
    net::FrameReader reader(frame);
    for (net::Run run; reader.Next(run);) CHECK_GE(run.first + run.count, run.first);
    for (net::Envelope append; reader.Next(append);) {
      CHECK_OK(rpc::CheckEnvelope(append));
      const net::Envelope written = FrameOf(append);
      net::Envelope again;
      CHECK(net::FrameReader(written).Next(again) && again.message == append.message);
    }
  }

  std::vector<std::string> Seeds() const override {
    const raft::Entry entry{Term(7), Index(10), raft::EntryType::kNormal, Bytes("x")};
    net::Envelope append;
    append.region_id = RegionId(5);
    append.message = {PeerId(1), PeerId(2), Term(7),
                      raft::AppendRequest{{Term(6), Index(9)}, Index(9), {entry}}};
    net::FrameWriter runs;
    runs.Begin({net::FrameKind::kCommits, 1});
    for (const uint64_t row : {0, 1, 300}) runs.AddToRun(99, row);
    return {std::string(FrameOf(append).context.view()),
            std::string(runs.Take(StoreId(1), StoreId(2), RegionId(5)).context.view())};
  }
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeRaftFrameTarget() { return std::make_unique<RaftFrameTarget>(); }

}  // namespace flotilla::fuzz
