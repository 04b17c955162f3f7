#include "store/directory/pd_copy.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <utility>

#include "store/region/region_storage.h"
#include "tests/memory/memory_file_system.h"
#include "tests/memory/memory_kv_engine.h"

namespace flotilla::store {
namespace {

using pdrecovery::v1::Copy;
using pdrecovery::v1::RefreshCopyRequest;
using pdrecovery::v1::RefreshCopyResponse;
using std::chrono::seconds;
using ::testing::ElementsAre;

// Members of PD that answer at once, and a clock that goes on with each step.
class PdLoop final : public rpc::EventLoop {
 public:
  void Post(Task task) override { tasks_.push_back(std::move(task)); }
  void RunAfter(env::Duration, Task task) override { tasks_.push_back(std::move(task)); }
  bool stopping() const override { return false; }
  const env::Clock& clock() const override { return clock_; }
  void CallUnary(const std::shared_ptr<rpc::Channel>& channel, std::string_view,
                 const Message& request, std::unique_ptr<Message> response, const rpc::CallOptions&,
                 UnaryDone done) override {
    for (const auto& [address, answer] : answers) {
      if (pool.Get(address) != channel) continue;
      requests[address].push_back(static_cast<const RefreshCopyRequest&>(request));
      static_cast<RefreshCopyResponse&>(*response) = answer(requests[address].back());
      return std::move(done)(absl::OkStatus(), std::move(response));
    }
    std::move(done)(absl::UnavailableError("refused"), nullptr);
  }
  std::shared_ptr<rpc::StreamControl> OpenStream(
      const std::shared_ptr<rpc::Channel>&, std::string_view,
      std::shared_ptr<rpc::ClientStreamHandler>) override {
    return nullptr;
  }
  void Run(env::Duration time) {
    for (const env::Instant end = clock_.Now() + time; clock_.Now() < end;) {
      for (Task& task : std::exchange(tasks_, {})) std::move(task)();
      clock_.Advance(std::chrono::milliseconds(500));
    }
  }

  rpc::ChannelPool pool{{}};
  std::map<std::string, std::function<RefreshCopyResponse(const RefreshCopyRequest&)>> answers;
  std::map<std::string, std::vector<RefreshCopyRequest>> requests;

 private:
  env::ManualClock clock_;
  std::vector<Task> tasks_;
};

class PdCopyTest : public ::testing::Test {
 protected:
  PdCopyTest() {
    EXPECT_TRUE(files_.CreateDir("data").ok());
    state_.set_cluster_id(7);
    state_.mutable_position()->set_term(3);
    state_.mutable_position()->set_index(10);
    state_.mutable_limits()->set_next_id(1000);
    state_.set_checksum(55);
    state_.add_pairs()->set_key("m/option/x");
  }
  void Start() {
    PdCopy::Parts parts;
    parts.files = &files_;
    parts.writer = &writer_;
    parts.dir = "data";
    parts.loop = &loop_;
    parts.pool = &loop_.pool;
    parts.addresses = [] { return std::vector<std::string>{"a:1", "b:1", "a:1"}; };
    parts.self.set_id(4);
    parts.cluster_id = 7;
    parts.find = [this]() -> absl::StatusOr<pdrecovery::v1::Findings> {
      if (!read_error_.ok()) return read_error_;
      pdrecovery::v1::Findings findings;
      findings.set_max_id(max_id_);
      return findings;
    };
    copy_ = std::make_shared<PdCopy>(std::move(parts));
    copy_->Begin();
  }
  // As a leader does.
  RefreshCopyResponse Lead(const RefreshCopyRequest& request) const {
    RefreshCopyResponse response;
    response.set_is_leader(true);
    *response.mutable_copy() = state_;
    if (request.copy().checksum() == state_.checksum()) response.mutable_copy()->clear_pairs();
    return response;
  }
  Copy Written() {
    writer_.RunOnce();
    const auto copy = PdCopy::Read(files_, "data");
    EXPECT_TRUE(copy.ok()) << copy.status();
    return copy.ok() && copy->has_value() ? **copy : Copy();
  }

  env::MemoryFileSystem files_;
  PdLoop loop_;
  FileWriter writer_{&files_, &loop_.clock()};
  Copy state_;
  uint64_t max_id_ = 12;  // In the store's data.
  absl::Status read_error_;
  std::shared_ptr<PdCopy> copy_;
};

TEST_F(PdCopyTest, FollowsTheLeader) {
  loop_.answers["a:1"] = [this](const auto& request) { return Lead(request); };
  Start();
  loop_.Run(seconds(1));
  EXPECT_EQ(loop_.requests["a:1"].size(), 1u) << "an address that is known twice is asked once";
  EXPECT_EQ(loop_.requests["a:1"][0].findings().max_id(), 12u);
  EXPECT_EQ(Written().pairs_size(), 1);
  // The pairs stay as they are, the limits do not.
  state_.mutable_limits()->set_next_id(2000);
  state_.mutable_position()->set_index(20);
  loop_.Run(seconds(11));
  EXPECT_EQ(loop_.requests["a:1"].size(), 2u);
  EXPECT_EQ(loop_.requests["a:1"][1].copy().checksum(), 55u);
  EXPECT_EQ(loop_.requests["a:1"][1].copy().pairs_size(), 0);
  EXPECT_EQ(Written().pairs_size(), 1);
  EXPECT_EQ(Written().limits().next_id(), 2000u);
  EXPECT_EQ(Written().position().index(), 20u);
  // Timestamps alone are written now and then.
  state_.mutable_limits()->set_timestamp_ms(1000);
  loop_.Run(seconds(10));
  EXPECT_EQ(Written().limits().timestamp_ms(), 0);
  state_.mutable_limits()->set_timestamp_ms(40'000);
  loop_.Run(seconds(10));
  EXPECT_EQ(Written().limits().timestamp_ms(), 40'000);
}

TEST_F(PdCopyTest, TheLoopDoesNotWaitForTheDisk) {
  loop_.answers["a:1"] = [this](const auto& request) { return Lead(request); };
  Start();
  loop_.Run(seconds(1));
  EXPECT_FALSE(files_.Exists("data/PD_COPY")) << "it was written on the loop's thread";
  EXPECT_EQ(Written().pairs_size(), 1);
}

TEST_F(PdCopyTest, APdFromBeforeARecoveryIsNotFollowed) {
  state_.mutable_position()->set_recovered_at_ms(5);
  loop_.answers["a:1"] = [this](const auto& request) { return Lead(request); };
  Start();
  loop_.Run(seconds(1));
  state_.mutable_position()->set_recovered_at_ms(0);
  state_.mutable_position()->set_term(9);
  state_.mutable_limits()->set_next_id(1);
  loop_.Run(seconds(20));
  EXPECT_EQ(Written().limits().next_id(), 1000u);
  EXPECT_EQ(loop_.requests["a:1"].back().copy().position().recovered_at_ms(), 5)
      << "by this the member learns that it is out of date";
}

TEST_F(PdCopyTest, GivesTheCopyToAMemberThatHasNone) {
  loop_.answers["a:1"] = [this](const auto& request) { return Lead(request); };
  Start();
  loop_.Run(seconds(1));
  writer_.RunOnce();
  copy_.reset();
  loop_.answers.clear();
  loop_.answers["b:1"] = [](const RefreshCopyRequest& request) {
    RefreshCopyResponse response;
    response.set_wants_pairs(request.copy().pairs_size() == 0);
    return response;
  };
  // Also in a later start, of which PD's leader never heard.
  Start();
  loop_.Run(seconds(1));
  const auto& requests = loop_.requests["b:1"];
  ASSERT_EQ(requests.size(), 2u);
  EXPECT_EQ(requests[0].copy().pairs_size(), 0);
  EXPECT_EQ(requests[1].copy().pairs_size(), 1);
  EXPECT_EQ(requests[1].leader_silent_ms(), -1);
  EXPECT_EQ(requests[1].store().id(), 4u);
  copy_->AwaitReport(seconds(0));
  loop_.Run(seconds(4));
  EXPECT_GE(requests.size(), 4u) << "without a leader it asks more often";
}

TEST_F(PdCopyTest, WithoutACopyItReportsWhatItsDataHoldToday) {
  loop_.answers["a:1"] = [](const auto&) { return RefreshCopyResponse(); };
  Start();
  loop_.Run(seconds(1));
  EXPECT_EQ(loop_.requests["a:1"].back().findings().max_id(), 12u);
  max_id_ = 30;
  loop_.Run(PdCopy::kFindingsAge + PdCopy::kLeaderlessInterval);
  EXPECT_EQ(loop_.requests["a:1"].back().findings().max_id(), 30u);
}

TEST_F(PdCopyTest, ReportsNothingWhileItCannotReadItsData) {
  loop_.answers["a:1"] = [](const auto&) { return RefreshCopyResponse(); };
  read_error_ = absl::InternalError("Input/output error");
  Start();
  loop_.Run(seconds(5));
  EXPECT_TRUE(loop_.requests["a:1"].empty());
  read_error_ = absl::OkStatus();
  loop_.Run(seconds(5));
  ASSERT_FALSE(loop_.requests["a:1"].empty());
  EXPECT_EQ(loop_.requests["a:1"].front().findings().max_id(), 12u);
}

TEST_F(PdCopyTest, DamageIsNoticed) {
  loop_.answers["a:1"] = [this](const auto& request) { return Lead(request); };
  Start();
  loop_.Run(seconds(1));
  writer_.RunOnce();
  std::string data = *env::ReadFile(files_, "data/PD_COPY", 1 << 20);
  data[data.size() / 2] ^= 1;
  ASSERT_TRUE(env::WriteFileAtomically(files_, "data/PD_COPY", data).ok());
  EXPECT_TRUE(absl::IsDataLoss(PdCopy::Read(files_, "data").status()));
  // The leader gives it another one.
  Start();
  loop_.Run(seconds(1));
  EXPECT_EQ(Written().pairs_size(), 1);
}

TEST(IdFindingsTest, FindsTheHighestIdAndTheKeyspacesInUse) {
  env::MemoryFileSystem files;
  engine::MemoryKvEngine engine(&files);
  const auto batch = engine.NewBatch();
  RegionState state{RegionState::Kind::kNormal, PeerId(31), {}};
  state.region.set_id(30);
  state.region.add_peers()->set_id(44);
  PutRegionState(*batch, state);
  PutApplied(*batch, RegionId(30), kInitialPosition);
  const KeyCodec codec(ApiVersion::kV2);
  for (const std::string_view key :
       {std::string_view("r\0\0\0a", 5), std::string_view("r\0\0\5a", 5),
        std::string_view("r\0\0\5b", 5), std::string_view("r\0\1\0a", 5)}) {
    batch->Put(engine::ColumnFamily::kDefault, codec.Encode(key), "value");
  }
  const auto txn_key = [&](char id) { return codec.Encode(std::string{'x', 0, 0, id, 'k'}); };
  batch->Put(engine::ColumnFamily::kDefault, txn_key(2) + "suffix", "value");
  batch->Put(engine::ColumnFamily::kLock, txn_key(3), "lock");
  batch->Put(engine::ColumnFamily::kWrite, txn_key(5), "commit");
  batch->Put(engine::ColumnFamily::kWrite, txn_key(9) + "suffix", "commit");
  batch->Put(engine::ColumnFamily::kWrite, codec.Encode("yours"), "of a V1 client");
  ASSERT_TRUE(engine.Write(*batch).ok());
  const pdrecovery::v1::Findings findings = FindIds(engine, codec).value();
  EXPECT_EQ(findings.max_id(), 44u);
  EXPECT_THAT(findings.keyspaces(), ElementsAre(0, 2, 3, 5, 9, 256));
}

}  // namespace
}  // namespace flotilla::store
