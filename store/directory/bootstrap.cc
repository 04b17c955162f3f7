#include "store/directory/bootstrap.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/log.h"
#include "common/base/mutex.h"
#include "common/base/status_macros.h"
#include "common/config/option_set.h"
#include "common/env/clock.h"
#include "common/pdclient/waiter.h"
#include "common/upgrade/running_servers.h"
#include "flotilla/inspection.pb.h"
#include "store/region/region_storage.h"

namespace flotilla::store {
namespace {

constexpr env::Duration kPauseBetweenQuestions = std::chrono::milliseconds(200);

// It is never woken.
void PauseBetweenQuestions() {
  Mutex mutex;
  CondVar never;
  MutexLock lock(mutex);
  never.WaitFor(mutex, kPauseBetweenQuestions);
}

// For requests that a store's start depends on: retries until PD answers.
// `call` takes a callback for a Result, which is a Status or a StatusOr. Errors that PD itself
// gives are answers.
template <typename Result, typename Call>
Result AskUntilAnswered(std::string_view what, Call call) {
  constexpr int kAttemptsPerLogLine = 25;
  for (int attempt = 1;; ++attempt) {
    pdclient::ResultWaiter<Result> waiter;
    call(waiter.callback());
    Result result = waiter.Wait();
    const absl::Status* status;
    if constexpr (std::is_same_v<Result, absl::Status>) {
      status = &result;
    } else {
      status = &result.status();
    }
    if (!absl::IsUnavailable(*status) && !absl::IsDeadlineExceeded(*status)) return result;
    if (attempt % kAttemptsPerLogLine == 1) {
      LOG_WARN("{}: PD does not answer (attempt {}): {}", what, attempt, status->ToString());
    }
    PauseBetweenQuestions();
  }
}

constexpr std::string_view kLockFile = "LOCK";
constexpr std::string_view kIdentityFile = "IDENTITY";
constexpr std::string_view kIdentityMagic = "flotilla-store 1\n";
constexpr uint64_t kMaxIdentityBytes = 4096;
// In the meta column family: "the region of this id may be the cluster's first one".
constexpr std::string_view kBootstrapMark = "b";

std::string PathOf(const std::string& dir, std::string_view name) {
  return absl::StrCat(dir, "/", std::string(name));
}

std::string EncodeIdentity(const StoreIdentity& identity) {
  std::string out;
  PutBigEndian64(out, identity.cluster_id.value());
  PutBigEndian64(out, identity.store_id.value());
  out.push_back(static_cast<char>(identity.api_version));
  return Seal(kIdentityMagic, out);
}

absl::StatusOr<StoreIdentity> DecodeIdentity(std::string_view data) {
  std::string_view body = Unseal(kIdentityMagic, data).value_or("");
  if (body.size() != 17) return absl::DataLossError("the identity file is damaged");
  uint64_t cluster_id = 0;
  uint64_t store_id = 0;
  GetBigEndian64(body, cluster_id);
  GetBigEndian64(body, store_id);
  return StoreIdentity{ClusterId(cluster_id), StoreId(store_id),
                       static_cast<ApiVersion>(body.front())};
}

absl::Status CheckEmpty(const env::FileSystem& files, const std::string& dir) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, files.List(dir));
  for (const std::string& name : names) {
    // A crash while the identity was written leaves its temporary file.
    if (name == kLockFile || name == absl::StrCat(std::string(kIdentityFile), ".tmp")) continue;
    return absl::FailedPreconditionError(absl::StrCat("data directory ", dir,
                                                      " has no store identity, but contains \"",
                                                      name, "\": it is not a store's directory"));
  }
  return absl::OkStatus();
}

std::string OptionsOf(ApiVersion version) {
  if (version == ApiVersion::kV1Transactional) return "--api-version 1 --transactional";
  return absl::StrCat("--api-version ", static_cast<int>(version));
}

absl::Status CheckIdentity(const StoreIdentity& identity, const std::string& dir,
                           ClusterId cluster_id, ApiVersion api_version) {
  if (identity.cluster_id != cluster_id) {
    return absl::FailedPreconditionError(
        absl::StrCat("data directory ", dir, " belongs to cluster ", identity.cluster_id.value(),
                     ", PD is of cluster ", cluster_id.value(),
                     ". If PD has lost its disks and was started as a new cluster, `flotilla pd "
                     "recover` restores cluster ",
                     identity.cluster_id.value(), "; then restart this store"));
  }
  if (identity.api_version != api_version) {
    return absl::FailedPreconditionError(
        absl::StrCat("data directory ", dir, " was created with ", OptionsOf(identity.api_version),
                     ", the configuration says ", OptionsOf(api_version),
                     "; the key format cannot be changed, so start the store as before"));
  }
  return absl::OkStatus();
}

// None: the stores do not answer in time.
std::optional<ApiVersion> AskForKeyFormat(std::vector<metapb::Store> stores, rpc::EventLoop& loop,
                                          rpc::ChannelPool& pool) {
  using inspection::v1::GetLoadResponse;
  if (stores.empty()) return std::nullopt;
  // Those with the latest heartbeats are the most likely to answer.
  std::ranges::stable_sort(stores, std::greater(), &metapb::Store::last_heartbeat);
  rpc::CallOptions options;
  options.timeout = std::chrono::seconds(1);
  // The store that has just bootstrapped the cluster does not listen yet.
  const env::Instant end = loop.clock().Now() + std::chrono::seconds(3);
  for (size_t i = 0; loop.clock().Now() < end; ++i) {
    if (i > 0 && i % stores.size() == 0) PauseBetweenQuestions();
    pdclient::Waiter<GetLoadResponse> waiter;
    rpc::CallUnary<GetLoadResponse>(&loop, pool.Get(stores[i % stores.size()].address()),
                                    "flotilla.inspection.v1.Inspection/GetLoad",
                                    inspection::v1::GetLoadRequest(), options, waiter.callback());
    const absl::StatusOr<GetLoadResponse> load = waiter.Wait();
    if (load.ok()) return static_cast<ApiVersion>(load->key_format());
  }
  LOG_WARN("no other store reports its key format, so api-version is not compared with theirs");
  return std::nullopt;
}

absl::StatusOr<uint64_t> AllocId(pdclient::PdClient& pd) {
  return AskUntilAnswered<absl::StatusOr<uint64_t>>(
      "allocating an id", [&pd](auto done) { pd.AllocIds(1, std::move(done)); });
}

absl::StatusOr<std::optional<RegionState>> LoadMarked(const engine::KvEngine& engine) {
  ASSIGN_OR_RETURN(const auto mark, engine.Get(engine::ColumnFamily::kMeta, kBootstrapMark));
  if (!mark.has_value()) return std::nullopt;
  std::string_view rest = *mark;
  uint64_t region_id = 0;
  if (!GetBigEndian64(rest, region_id)) return absl::DataLossError("a malformed bootstrap mark");
  return LoadRegionState(engine, RegionId(region_id));
}

absl::StatusOr<RegionState> PrepareFirstRegion(engine::KvEngine& engine, pdclient::PdClient& pd,
                                               StoreId store_id) {
  ASSIGN_OR_RETURN(const uint64_t region_id, AllocId(pd));
  ASSIGN_OR_RETURN(const uint64_t peer_id, AllocId(pd));
  RegionState state{RegionState::Kind::kNormal, PeerId(peer_id), {}};
  state.region.set_id(region_id);
  state.region.mutable_region_epoch()->set_conf_ver(1);
  state.region.mutable_region_epoch()->set_version(1);
  metapb::Peer* peer = state.region.add_peers();
  peer->set_id(peer_id);
  peer->set_store_id(store_id.value());
  std::string mark;
  PutBigEndian64(mark, region_id);
  const auto batch = engine.NewBatch();
  PutRegionState(*batch, state);
  PutApplied(*batch, RegionId(region_id), kInitialPosition);
  batch->Put(engine::ColumnFamily::kMeta, kBootstrapMark, mark);
  RETURN_IF_ERROR(engine.Write(*batch));
  RETURN_IF_ERROR(engine.Flush());
  return state;
}

absl::Status RemoveMark(engine::KvEngine& engine, const RegionState& state, bool keep_region) {
  const auto batch = engine.NewBatch();
  if (!keep_region) DeleteRegionRecords(*batch, RegionId(state.region.id()));
  batch->Delete(engine::ColumnFamily::kMeta, kBootstrapMark);
  RETURN_IF_ERROR(engine.Write(*batch));
  return engine.Flush();
}

absl::StatusOr<bool> IsBootstrapped(pdclient::PdClient& pd) {
  return AskUntilAnswered<absl::StatusOr<bool>>(
      "bootstrap state of the cluster", [&pd](auto done) { pd.IsBootstrapped(std::move(done)); });
}

// Did PD take the marked region as the first one, in a start that was interrupted?
absl::StatusOr<bool> IsKnownToPd(pdclient::PdClient& pd, const RegionState& state) {
  const auto region = AskUntilAnswered<absl::StatusOr<pdpb::Region>>(
      "the first region",
      [&](auto done) { pd.GetRegionById(RegionId(state.region.id()), std::move(done)); });
  if (absl::IsNotFound(region.status())) return false;
  RETURN_IF_ERROR(region.status());
  return region->region().id() == state.region.id();
}

using registry::v1::RegisterRequest;
using registry::v1::RegisterResponse;
using registry::v1::StoreMemory;

constexpr char kGenerationFile[] = "GENERATION";
constexpr std::string_view kGenerationMagic = "flotilla-generation 1\n";
constexpr uint64_t kMaxGenerationBytes = 4096;
// Longer than PD waits before it accepts a store's new address.
constexpr int kMoveAttempts = 125;

constexpr char kRemedy[] =
    "It may lack votes and acknowledged writes, so the store must not start. Restore the latest "
    "directory from the same disk; or declare the store lost (flotilla store declare-lost) and "
    "start a new store with an empty directory: PD then recreates the lost replicas "
    "(docs/operating/repair.md, 'Old copies of data')";

std::string GenerationPath(const std::string& dir) {
  return absl::StrCat(dir, "/", kGenerationFile);
}

absl::Status WriteGeneration(const StartingData& data, const Generation& generation) {
  std::string out;
  PutBigEndian64(out, generation.number);
  PutBigEndian64(out, generation.nonce);
  return env::WriteFileAtomically(*data.files, GenerationPath(data.dir),
                                  Seal(kGenerationMagic, out));
}

// Was the store refused because it has moved, and its old or its new address was in use lately?
bool IsElsewhere(pdclient::PdClient& pd, const metapb::Store& self, const absl::Status& refusal) {
  if (!absl::IsAlreadyExists(refusal)) return false;
  const auto known = AskUntilAnswered<absl::StatusOr<metapb::Store>>(
      "address of this store",
      [&](auto done) { pd.GetStore(StoreId(self.id()), std::move(done)); });
  return known.ok() && known->address() != self.address();
}

absl::StatusOr<RegisterResponse> Tell(pdclient::PdClient& pd, const RegisterRequest& start) {
  absl::StatusOr<RegisterResponse> answer;
  for (int attempt = 0; attempt < kMoveAttempts; ++attempt) {
    answer = AskUntilAnswered<absl::StatusOr<RegisterResponse>>(
        "registering the store", [&](auto done) { pd.RegisterStore(start, std::move(done)); });
    if (answer.ok() || !IsElsewhere(pd, start.store(), answer.status())) break;
    if (attempt == 0) {
      LOG_WARN("waiting until PD accepts this store's new address: {}", answer.status().ToString());
    }
    PauseBetweenQuestions();
  }
  return answer;
}

absl::Status OlderCopy(const StartingData& data, const RegisterRequest& start,
                       const StoreMemory& known) {
  if (start.generation() > known.generation()) {
    return absl::FailedPreconditionError(
        absl::StrCat("store ", start.store().id(), " in ", data.dir, " was started ",
                     start.generation(), " times, but PD has recorded ", known.generation(),
                     " starts: PD's members have older copies of their data. Restore their latest "
                     "data directories"));
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "data directory ", data.dir, " of store ", start.store().id(),
      " is an older copy of itself, or its disk has lost synced writes: it records ",
      start.generation(), " starts and Raft log position ", start.position(), "; PD has ",
      known.generation(), " starts and position ", known.position(), ". ", kRemedy));
}

// Registers the start that `generation` has a nonce for with PD, and makes PD's acceptance durable.
absl::Status Begin(const StartingData& data, pdclient::PdClient& pd, const metapb::Store& self,
                   Generation& generation) {
  RegisterRequest start;
  *start.mutable_store() = self;
  start.set_generation(generation.number);
  start.set_nonce(generation.nonce);
  start.set_position(data.position);
  const absl::StatusOr<RegisterResponse> answer = Tell(pd, start);
  if (!answer.ok()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "PD refuses store ", self.id(), " at ", self.address(), ": ", answer.status().ToString()));
  }
  if (answer->generation() == 0) return OlderCopy(data, start, answer->remembered());
  if (data.agreed_time != nullptr && answer->agreed_ms() != 0) {
    data.agreed_time->Set(answer->agreed_ms(), data.agreed_time->Now());
  }
  generation = {answer->generation(), 0};
  return WriteGeneration(data, generation);
}

}  // namespace

absl::StatusOr<std::unique_ptr<env::FileLock>> LockDataDir(env::FileSystem& files,
                                                           const std::string& dir) {
  RETURN_IF_ERROR(files.CreateDir(dir));
  auto lock = files.Lock(PathOf(dir, kLockFile));
  if (absl::IsUnavailable(lock.status())) {
    return absl::UnavailableError(
        absl::StrCat("data directory ", dir, " is in use by another process"));
  }
  return lock;
}

absl::StatusOr<Release> AwaitClusterVersion(pdclient::PdClient& pd) {
  return AskUntilAnswered<absl::StatusOr<Release>>(
      "the cluster's version", [&pd](auto done) { done(upgrade::AskClusterVersion(pd)); });
}

absl::Status AwaitUpgradedPd(pdclient::PdClient& pd, const std::vector<std::string>& members,
                             rpc::EventLoop& loop, rpc::ChannelPool& pool) {
  return AskUntilAnswered<absl::Status>("the cluster's version", [&](auto done) {
    done(upgrade::CheckPdIsUpgraded(pd, members, loop, pool));
  });
}

absl::Status FetchRights(const RightsFollower& follower, pdclient::PdClient& pd) {
  return AskUntilAnswered<absl::Status>("users and grants",
                                        [&](auto done) { follower.Ask(pd, std::move(done)); });
}

absl::Status FetchQuotas(UsageReport& report, pdclient::PdClient& pd) {
  return AskUntilAnswered<absl::Status>(
      "the quotas", [&](auto done) { report.FetchQuotas(pd, std::move(done)); });
}

absl::StatusOr<ClusterId> WaitForPd(pdclient::PdClient& pd) {
  const auto members = AskUntilAnswered<absl::StatusOr<pdpb::GetMembersResponse>>(
      "PD's members", [&pd](auto done) { pd.GetMembers(std::move(done)); });
  RETURN_IF_ERROR(members.status());
  const ClusterId cluster_id(members->header().cluster_id());
  if (cluster_id == ClusterId(0)) return absl::InternalError("PD returned no cluster id");
  return cluster_id;
}

absl::StatusOr<std::optional<StoreIdentity>> ReadIdentity(const env::FileSystem& files,
                                                          const std::string& dir) {
  const std::string path = PathOf(dir, kIdentityFile);
  if (!files.Exists(path)) return std::optional<StoreIdentity>();
  ASSIGN_OR_RETURN(const std::string data, env::ReadFile(files, path, kMaxIdentityBytes));
  ASSIGN_OR_RETURN(const StoreIdentity identity, DecodeIdentity(data));
  return std::optional<StoreIdentity>(identity);
}

absl::Status CheckKeyFormat(const env::FileSystem& files, const std::string& dir,
                            pdclient::PdClient& pd, rpc::EventLoop& loop, rpc::ChannelPool& pool,
                            ApiVersion api_version) {
  ASSIGN_OR_RETURN(const std::optional<StoreIdentity> known, ReadIdentity(files, dir));
  if (!known.has_value()) RETURN_IF_ERROR(CheckEmpty(files, dir));
  ASSIGN_OR_RETURN(const Generation generation, ReadGeneration(files, dir));
  if (generation.number > 0) return absl::OkStatus();
  // A cluster below the floor would give a misleading answer, and must not get a new store's id.
  RETURN_IF_ERROR(AwaitClusterVersion(pd).status());
  ASSIGN_OR_RETURN(const bool is_bootstrapped, IsBootstrapped(pd));
  if (!is_bootstrapped) return absl::OkStatus();
  ASSIGN_OR_RETURN(std::vector<metapb::Store> others,
                   AskUntilAnswered<absl::StatusOr<std::vector<metapb::Store>>>(
                       "the other stores", [&pd](auto done) {
                         pd.GetAllStores(/*exclude_tombstones=*/true, std::move(done));
                       }));
  std::erase_if(others, [&known](const metapb::Store& store) {
    return known.has_value() && store.id() == known->store_id.value();
  });
  const std::optional<ApiVersion> theirs = AskForKeyFormat(std::move(others), loop, pool);
  if (theirs.value_or(api_version) == api_version) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the cluster runs with ", OptionsOf(*theirs), ", the configuration says ",
      OptionsOf(api_version), "; all stores need the same key format, so ",
      known.has_value() ? absl::StrCat("empty ", dir, ", which holds no data yet, and ") : "",
      "start this one like the others"));
}

absl::StatusOr<StoreIdentity> EnsureIdentity(env::FileSystem& files, const std::string& dir,
                                             pdclient::PdClient& pd, ApiVersion api_version,
                                             StoreId wanted) {
  const std::string path = PathOf(dir, kIdentityFile);
  ASSIGN_OR_RETURN(const std::optional<StoreIdentity> known, ReadIdentity(files, dir));
  if (!known.has_value()) RETURN_IF_ERROR(CheckEmpty(files, dir));
  ASSIGN_OR_RETURN(const ClusterId cluster_id, WaitForPd(pd));
  if (known.has_value()) {
    RETURN_IF_ERROR(CheckIdentity(*known, dir, cluster_id, api_version));
    if (wanted == StoreId(0) || wanted == known->store_id) return *known;
    return absl::FailedPreconditionError(absl::StrCat("data directory ", dir, " belongs to store ",
                                                      known->store_id.value(), ", store-id is ",
                                                      wanted.value()));
  }
  ASSIGN_OR_RETURN(const uint64_t next, AllocId(pd));
  if (wanted.value() > next) {
    return absl::FailedPreconditionError(
        absl::StrCat("store-id: PD has not allocated the id ", wanted.value(),
                     ", and would allocate it to another store: omit store-id"));
  }
  const StoreId store_id = wanted == StoreId(0) ? StoreId(next) : wanted;
  const StoreIdentity identity{cluster_id, store_id, api_version};
  RETURN_IF_ERROR(env::WriteFileAtomically(files, path, EncodeIdentity(identity)));
  LOG_INFO("store {}: created in cluster {}", identity.store_id, identity.cluster_id);
  return identity;
}

absl::Status EnsureClusterBootstrapped(engine::KvEngine& engine, pdclient::PdClient& pd,
                                       const metapb::Store& self) {
  ASSIGN_OR_RETURN(std::optional<RegionState> marked, LoadMarked(engine));
  ASSIGN_OR_RETURN(const bool bootstrapped, IsBootstrapped(pd));
  if (bootstrapped) {
    if (!marked.has_value()) return absl::OkStatus();
    ASSIGN_OR_RETURN(const bool ours, IsKnownToPd(pd, *marked));
    return RemoveMark(engine, *marked, ours);
  }
  if (!marked.has_value()) {
    ASSIGN_OR_RETURN(marked, PrepareFirstRegion(engine, pd, StoreId(self.id())));
  }
  const absl::Status status = AskUntilAnswered<absl::Status>(
      "bootstrapping the cluster",
      [&](auto done) { pd.Bootstrap(self, marked->region, std::move(done)); });
  if (status.ok()) {
    LOG_INFO("cluster bootstrapped with region {}", marked->region.id());
    return RemoveMark(engine, *marked, /*keep_region=*/true);
  }
  if (!absl::IsAlreadyExists(status)) return status;
  // Another store was faster, or an attempt of ours whose answer was lost.
  ASSIGN_OR_RETURN(const bool ours, IsKnownToPd(pd, *marked));
  return RemoveMark(engine, *marked, ours);
}

metapb::Store DescribeSelf(const StoreConfig& config, StoreId store_id, const env::Clock& clock) {
  metapb::Store self;
  self.set_id(store_id.value());
  self.set_address(config.advertised.address);
  self.set_status_address(config.advertised.status_address);
  // What clients of the public protocol choose features by; and what this program is.
  self.set_version("8.5.0");
  self.set_git_hash(std::string(config::ProductVersion()));
  self.set_start_timestamp(clock.WallMillis() / 1000);
  self.set_deploy_path(config.data_dir);
  for (const std::string& label : config.labels) {
    const size_t equals = label.find('=');
    metapb::StoreLabel* added = self.add_labels();
    added->set_key(label.substr(0, equals));
    added->set_value(label.substr(equals + 1));
  }
  return self;
}

absl::StatusOr<Generation> ReadGeneration(const env::FileSystem& files, const std::string& dir) {
  const std::string path = GenerationPath(dir);
  if (!files.Exists(path)) return Generation();
  ASSIGN_OR_RETURN(const std::string data, env::ReadFile(files, path, kMaxGenerationBytes));
  Generation generation;
  std::string_view body = Unseal(kGenerationMagic, data).value_or("");
  if (GetBigEndian64(body, generation.number) && GetBigEndian64(body, generation.nonce) &&
      body.empty()) {
    return generation;
  }
  return absl::DataLossError(absl::StrCat(path, " does not match its checksum"));
}

absl::StatusOr<uint64_t> RegisterStore(const StartingData& data, pdclient::PdClient& pd,
                                       const metapb::Store& self, env::Random random) {
  ASSIGN_OR_RETURN(Generation generation, ReadGeneration(*data.files, data.dir));
  // An earlier start ended before it got PD's response, or before it could persist it.
  if (generation.nonce != 0) RETURN_IF_ERROR(Begin(data, pd, self, generation));
  generation.nonce = std::max<uint64_t>(1, random.Next());
  RETURN_IF_ERROR(WriteGeneration(data, generation));
  RETURN_IF_ERROR(Begin(data, pd, self, generation));
  return generation.number;
}

}  // namespace flotilla::store
