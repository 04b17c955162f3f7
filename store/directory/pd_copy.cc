#include "store/directory/pd_copy.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/rpc/event_loop.h"
#include "store/region/region_storage.h"

namespace flotilla::store {
namespace {

using pdrecovery::v1::Copy;
using pdrecovery::v1::RefreshCopyRequest;
using pdrecovery::v1::RefreshCopyResponse;

constexpr char kMethod[] = "flotilla.pdrecovery.v1.PdRecovery/RefreshCopy";
constexpr std::string_view kMagic = "flotilla-pd-copy 1\n";
// PD keeps its copies much smaller.
constexpr uint64_t kMaxFileBytes = 64 << 20;
constexpr env::Duration kAskTimeout = std::chrono::seconds(5);
// Timestamps advance all the time. Half of the margin with which a recovered PD begins.
constexpr int64_t kTimestampStepMs = 30'000;
constexpr env::Duration kTick = std::chrono::milliseconds(500);

std::string PathIn(const std::string& dir) { return dir + "/PD_COPY"; }

auto OrderOf(const pdrecovery::v1::Position& position) {
  return std::tuple(position.recovered_at_ms(), position.term(), position.index());
}

constexpr size_t kMaxKeyspaces = 1000;
constexpr size_t kKeyspacePrefixBytes = 4;  // The mode, 'r' or 'x', and the keyspace's id.

uint64_t HighestId(const RegionState& state) {
  uint64_t id = std::max(state.region.id(), state.peer_id.value());
  for (const metapb::Peer& peer : state.region.peers()) {
    id = std::max({id, peer.id(), peer.store_id()});
  }
  return id;
}

// The mode and the id, big-endian in three bytes.
std::string PrefixOf(char mode, uint32_t keyspace) {
  std::string prefix;
  PutBigEndian32(prefix, keyspace);
  prefix[0] = mode;
  return prefix;
}

// Returns the keyspace of the record at `it`; nothing if there is no record of that mode.
std::optional<uint32_t> KeyspaceAt(const engine::Iterator& it, const KeyCodec& codec, char mode) {
  std::string key;
  if (!it.Valid() || !codec.Decode(codec.KeyOfRecord(it.key()), key).ok()) return std::nullopt;
  if (key.size() < kKeyspacePrefixBytes || key[0] != mode) return std::nullopt;
  key[0] = 0;
  std::string_view rest = key;
  uint32_t keyspace = 0;
  GetBigEndian32(rest, keyspace);
  return keyspace;
}

// Adds the first kMaxKeyspaces that have keys of this mode, and the last one.
absl::Status CollectKeyspaces(engine::Iterator& it, const KeyCodec& codec, char mode,
                              std::set<uint32_t>& found) {
  it.Seek(codec.Encode(PrefixOf(mode, 0)));
  for (size_t count = 0; count < kMaxKeyspaces; ++count) {
    const std::optional<uint32_t> keyspace = KeyspaceAt(it, codec, mode);
    if (!keyspace) return it.status();
    found.insert(*keyspace);
    if (*keyspace >= 0xFFFFFF) return absl::OkStatus();
    it.Seek(codec.Encode(PrefixOf(mode, *keyspace + 1)));
  }
  // Not encoded: the next letter alone may be a key of a V1 transaction.
  it.SeekForPrev(std::string(1, static_cast<char>(mode + 1)));
  if (const auto last = KeyspaceAt(it, codec, mode)) found.insert(*last);
  return it.status();
}

absl::Status FindKeyspaces(const engine::KvEngine& engine, const KeyCodec& codec,
                           pdrecovery::v1::Findings& findings) {
  std::set<uint32_t> found;
  RETURN_IF_ERROR(
      CollectKeyspaces(*engine.NewIterator(engine::ColumnFamily::kDefault), codec, 'r', found));
  for (const engine::ColumnFamily cf : engine::kDataColumnFamilies) {
    RETURN_IF_ERROR(CollectKeyspaces(*engine.NewIterator(cf), codec, 'x', found));
  }
  for (const uint32_t keyspace : found) {
    // New ids must begin beyond the highest one, so it is never left out.
    if (static_cast<size_t>(findings.keyspaces_size()) < kMaxKeyspaces ||
        keyspace == *found.rbegin()) {
      findings.add_keyspaces(keyspace);
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::optional<Copy>> PdCopy::Read(const env::FileSystem& files,
                                                 const std::string& dir) {
  if (!files.Exists(PathIn(dir))) return std::optional<Copy>();
  ASSIGN_OR_RETURN(const std::string data, env::ReadFile(files, PathIn(dir), kMaxFileBytes));
  const auto body = Unseal(kMagic, data);
  std::optional<Copy> copy(std::in_place);
  if (body && copy->ParseFromArray(body->data(), static_cast<int>(body->size()))) return copy;
  return absl::DataLossError(absl::StrCat(PathIn(dir), " does not match its checksum"));
}

void PdCopy::Begin() {
  absl::StatusOr<std::optional<Copy>> written = Read(*parts_.files, parts_.dir);
  // PD's leader has another one.
  if (!written.ok())
    LOG_WARN("could not read the copy of PD's metadata: {}", written.status().ToString());
  if (written.ok() && written->has_value() && (*written)->cluster_id() == parts_.cluster_id) {
    copy_ = **std::move(written);
  }
  copy_.set_cluster_id(parts_.cluster_id);
  parts_.loop->Post([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->Tick();
  });
}

void PdCopy::Rewrite() {
  parts_.loop->Post([weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr || self->copy_.checksum() == 0) return;
    self->parts_.writer->Write(PathIn(self->parts_.dir),
                               Seal(kMagic, self->copy_.SerializeAsString()));
  });
}

void PdCopy::AwaitReport(env::Duration limit) {
  MutexLock lock(mutex_);
  if (!has_reported_) reported_.WaitFor(mutex_, limit);
}

void PdCopy::Tick() {
  if (parts_.loop->stopping()) return;
  const env::Instant now = parts_.loop->clock().Now();
  const bool is_calm = led_.has_value() && now - *led_ < 2 * kInterval;
  const env::Duration interval = is_calm ? kInterval : kLeaderlessInterval;
  if (!asked_.has_value() || now - *asked_ >= interval) {
    asked_ = now;
    const std::vector<std::string> known = parts_.addresses();
    for (const std::string& address : std::set<std::string>(known.begin(), known.end())) {
      Ask(address);
    }
  }
  parts_.loop->RunAfter(kTick, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->Tick();
  });
}

void PdCopy::Ask(const std::string& address) {
  if (waiting_.contains(address)) return;
  // A PD that is recovered from an incomplete report would allocate ids that are in use.
  if (const absl::Status status = RefreshFindings(); !status.ok()) {
    LOG_WARN("could not read the ids for the report to PD, retrying: {}", status.ToString());
    return;
  }
  waiting_.insert(address);
  RefreshCopyRequest request;
  *request.mutable_store() = parts_.self;
  if (eager_.contains(address)) {
    *request.mutable_copy() = copy_;
  } else {
    request.mutable_copy()->set_cluster_id(copy_.cluster_id());
    *request.mutable_copy()->mutable_position() = copy_.position();
    *request.mutable_copy()->mutable_limits() = copy_.limits();
    request.mutable_copy()->set_checksum(copy_.checksum());
  }
  const auto silent = [&] { return parts_.loop->clock().Now() - *led_; };
  request.set_leader_silent_ms(led_.has_value() ? env::Millis(silent()) : -1);
  if (copy_.checksum() == 0) *request.mutable_findings() = *findings_;
  rpc::CallOptions options;
  options.timeout = kAskTimeout;
  rpc::CallUnary<RefreshCopyResponse>(parts_.loop, parts_.pool->Get(address), kMethod, request,
                                      options,
                                      [weak = weak_from_this(), address](const Answer& answer) {
                                        if (const auto self = weak.lock()) {
                                          self->OnAnswer(address, answer);
                                        }
                                      });
}

absl::Status PdCopy::RefreshFindings() {
  if (copy_.checksum() != 0) return absl::OkStatus();
  const env::Instant now = parts_.loop->clock().Now();
  if (!findings_.has_value() || now - found_ >= kFindingsAge) {
    ASSIGN_OR_RETURN(findings_, parts_.find());
    found_ = now;
  }
  return absl::OkStatus();
}

void PdCopy::OnAnswer(const std::string& address, const Answer& answer) {
  waiting_.erase(address);
  eager_.erase(address);
  if (!answer.ok()) return;
  if (answer->is_leader()) {
    led_ = parts_.loop->clock().Now();
    return Update(answer->copy());
  }
  if (answer->wants_pairs()) {
    eager_.insert(address);
    return Ask(address);
  }
  MutexLock lock(mutex_);
  has_reported_ = true;
  reported_.NotifyAll();
}

void PdCopy::Update(const Copy& changes) {
  // Ignore a leader that has been deposed, or a PD that has since been recovered without it.
  if (OrderOf(changes.position()) < OrderOf(copy_.position())) return;
  Copy next = changes;
  if (changes.checksum() == copy_.checksum()) {
    *next.mutable_pairs() = copy_.pairs();
    *next.mutable_omitted() = copy_.omitted();
  }
  copy_ = std::move(next);
  if (IsWritten()) return;
  parts_.writer->Write(PathIn(parts_.dir), Seal(kMagic, copy_.SerializeAsString()));
  written_limits_ = copy_.limits();
  written_checksum_ = copy_.checksum();
}

bool PdCopy::IsWritten() const {
  pdrecovery::v1::Limits limits = copy_.limits();
  const int64_t ahead = limits.timestamp_ms() - written_limits_.timestamp_ms();
  if (ahead >= 0 && ahead < kTimestampStepMs)
    limits.set_timestamp_ms(written_limits_.timestamp_ms());
  return copy_.checksum() == written_checksum_ &&
         limits.SerializeAsString() == written_limits_.SerializeAsString();
}

absl::StatusOr<pdrecovery::v1::Findings> FindIds(const engine::KvEngine& engine,
                                                 const KeyCodec& codec) {
  pdrecovery::v1::Findings findings;
  ASSIGN_OR_RETURN(const auto regions, LoadRegions(engine));
  for (const PersistedRegion& region : regions) {
    findings.set_max_id(std::max(findings.max_id(), HighestId(region.state)));
  }
  if (codec.version() == ApiVersion::kV2) RETURN_IF_ERROR(FindKeyspaces(engine, codec, findings));
  return findings;
}

}  // namespace flotilla::store
