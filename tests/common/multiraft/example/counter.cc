#include "tests/common/multiraft/example/counter.h"

#include <optional>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/coding.h"

namespace flotilla::example {
namespace {

using engine::ColumnFamily;

constexpr std::string_view kValueKey = "counter/value";
constexpr std::string_view kAppliedKey = "counter/applied";
// The record of a snapshot that is being installed.
constexpr std::string_view kInstalling = "installing";
// Every member's state and log begin after this position, which no entry has.
constexpr raft::EntryId kFirstPosition{Term(1), Index(1)};

int64_t ParseValue(std::string_view text) {
  int64_t value = 0;
  CHECK(absl::SimpleAtoi(ToAbsl(text), &value)) << text;
  return value;
}

std::string EncodePosition(raft::EntryId at) {
  std::string text;
  PutVarint64(text, at.term.value());
  PutVarint64(text, at.index.value());
  return text;
}

raft::EntryId DecodePosition(std::string_view& text) {
  uint64_t term = 0;
  uint64_t index = 0;
  CHECK(GetVarint64(text, term) && GetVarint64(text, index));
  return {Term(term), Index(index)};
}

multiraft::CommandResult Refused(absl::Status why) {
  multiraft::CommandResult result;
  result.status = std::move(why);
  return result;
}

}  // namespace

// --- What is stored -----------------------------------------------------------------------------

void CounterStorage::PutValue(engine::WriteBatch& batch, int64_t value) const {
  batch.Put(ColumnFamily::kDefault, kValueKey, std::to_string(value));
}

void CounterStorage::PutApplied(engine::WriteBatch& batch, raft::EntryId applied) const {
  batch.Put(ColumnFamily::kMeta, kAppliedKey, EncodePosition(applied));
}

CounterState CounterStorage::Load() const {
  const std::shared_ptr<const engine::Snapshot> moment = engine_->NewSnapshot();
  engine::ReadOptions options;
  options.snapshot = moment.get();
  const auto applied = engine_->Get(ColumnFamily::kMeta, kAppliedKey, options);
  const auto value = engine_->Get(ColumnFamily::kDefault, kValueKey, options);
  CHECK_OK(applied.status());
  CHECK_OK(value.status());
  CounterState state{.applied = kFirstPosition, .value = 0};
  if (applied->has_value()) {
    std::string_view text = **applied;
    state.applied = DecodePosition(text);
  }
  if (value->has_value()) state.value = ParseValue(**value);
  return state;
}

Index CounterStorage::FlushedApplied() const {
  const auto applied = engine_->GetFlushed(ColumnFamily::kMeta, kAppliedKey);
  CHECK_OK(applied.status());
  if (!applied->has_value()) return Index();
  std::string_view text = **applied;
  return DecodePosition(text).index;
}

void CounterStorage::Install(const CounterState& state) const {
  const std::unique_ptr<engine::WriteBatch> batch = engine_->NewBatch();
  PutValue(*batch, state.value);
  PutApplied(*batch, state.applied);
  CHECK_OK(engine_->Write(*batch));
}

// --- What an entry does -------------------------------------------------------------------------

multiraft::CommandResult CounterStateMachine::Apply(multiraft::ApplyContext& context,
                                                    std::string_view command) {
  int64_t sum = 0;
  if (__builtin_add_overflow(value_, ParseValue(command), &sum) || sum < 0) {
    return Refused(absl::OutOfRangeError(absl::StrCat("out of range, value is ", value_)));
  }
  value_ = sum;
  storage_.PutValue(context.batch(), value_);
  multiraft::CommandResult result;
  result.payload = std::to_string(value_);
  return result;
}

void CounterStateMachine::PersistApplied(multiraft::ApplyContext& context, raft::EntryId applied) {
  storage_.PutApplied(context.batch(), applied);
}

multiraft::CommandResult CounterStateMachine::ApplyConfChange(multiraft::ApplyContext&,
                                                              const raft::ConfChange&) {
  return Refused(absl::UnimplementedError("the members of a counter cannot be changed"));
}

multiraft::CommandResult CounterStateMachine::InstallSnapshot(const raft::Snapshot& snapshot) {
  value_ = ParseValue(snapshot.data.view());
  storage_.Install({{snapshot.meta.term, snapshot.meta.index}, value_});
  return {};
}

// --- What the group asks ------------------------------------------------------------------------

absl::Status CounterDelegate::CheckProposal(const multiraft::Proposal&) { return absl::OkStatus(); }

absl::Status CounterDelegate::NotLeader(PeerId leader) const {
  return absl::FailedPreconditionError(absl::StrCat("member ", leader.value(), " leads"));
}

// The members never change: whoever speaks is one.
bool CounterDelegate::AcceptMessage(const net::Envelope&) { return true; }

bool CounterDelegate::AddressMessage(net::Envelope& envelope) {
  envelope.to_store = StoreId(envelope.message.to.value());
  return true;
}

absl::StatusOr<raft::Snapshot> CounterDelegate::SnapshotFor(PeerId, Index min_index) {
  const CounterState state = storage_.Load();
  if (state.applied.index < min_index) return absl::UnavailableError("not applied that far");
  raft::Snapshot snapshot;
  snapshot.meta.index = state.applied.index;
  snapshot.meta.term = state.applied.term;
  snapshot.meta.conf_state = handle_->node().conf_state();
  snapshot.data = Bytes(std::to_string(state.value));
  return snapshot;
}

// It is small, and travels like any other message.
bool CounterDelegate::SendSnapshot(net::Envelope&) { return false; }

absl::Status CounterDelegate::CheckSnapshot(const raft::Snapshot& snapshot) {
  int64_t value = 0;
  if (absl::SimpleAtoi(ToAbsl(snapshot.data.view()), &value)) return absl::OkStatus();
  return absl::DataLossError("the snapshot is no number");
}

std::vector<std::pair<std::string, std::string>> CounterDelegate::SnapshotRecords(
    const raft::Snapshot& snapshot) {
  std::string record = EncodePosition({snapshot.meta.term, snapshot.meta.index});
  record += snapshot.data.view();
  return {{std::string(kInstalling), std::move(record)}};
}

// --- A member -----------------------------------------------------------------------------------

Counter::Counter(const multiraft::HostConfig& config, multiraft::HostDependencies dependencies,
                 uint64_t members)
    : storage_(dependencies.kv_engine) {
  // What a crash may have left: the log begins after a snapshot that the data engine had not
  // flushed.
  const absl::StatusOr<raftlog::GroupState> log = dependencies.log_engine->Load(kGroup);
  CHECK(log.ok() || absl::IsNotFound(log.status())) << log.status();
  if (log.ok() && log->records.contains(std::string(kInstalling))) {
    std::string_view record = log->records.at(std::string(kInstalling));
    const raft::EntryId at = DecodePosition(record);
    if (at.index > storage_.Load().applied.index) storage_.Install({at, ParseValue(record)});
  }

  dependencies.tenant = this;
  host_ = std::make_unique<multiraft::Host>(config, std::move(dependencies));
  multiraft::GroupSpec group;
  group.region_id = kGroup;
  group.peer_id = PeerId(config.store_id.value());
  for (uint64_t id = 1; id <= members; ++id) group.conf_state.voters.push_back(PeerId(id));
  group.applied = storage_.Load().applied;
  group.init_log_if_absent = group.applied == kFirstPosition;
  group.delegate = std::make_unique<CounterDelegate>(storage_);
  group.state_machine = std::make_unique<CounterStateMachine>(storage_);
  group.lease = std::make_shared<multiraft::LeaderLease>();
  host_->AddGroup(std::move(group));
}

void Counter::Add(int64_t change, Callback done) {
  multiraft::Proposal proposal;
  proposal.command = std::to_string(change);
  proposal.callback = [done = std::move(done)](absl::StatusOr<multiraft::Applied> applied) mutable {
    if (applied.ok()) {
      std::move(done)(ParseValue(applied->payload));
    } else {
      std::move(done)(applied.status());
    }
  };
  host_->Propose(kGroup, std::move(proposal));
}

void Counter::Read(Callback done) {
  multiraft::ReadRequest read;
  read.callback = [this, done = std::move(done)](const absl::Status& status) mutable {
    if (status.ok()) {
      std::move(done)(storage_.Load().value);
    } else {
      std::move(done)(status);
    }
  };
  host_->Read(kGroup, std::move(read));
}

absl::Status Counter::GroupNotFound(RegionId region_id) const {
  return absl::NotFoundError(absl::StrCat("there is no group ", region_id.value()));
}

absl::Status Counter::Busy() const { return absl::ResourceExhaustedError("too many requests"); }

}  // namespace flotilla::example
