#include "store/registration.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/config/option_set.h"
#include "store/ask_pd.h"

namespace flotilla::store {
namespace {

using registry::v1::RegisterRequest;
using registry::v1::RegisterResponse;
using registry::v1::StoreMemory;

constexpr char kGenerationFile[] = "GENERATION";
constexpr std::string_view kGenerationMagic = "flotilla-generation 1\n";
constexpr uint64_t kMaxGenerationBytes = 4096;
// Longer than PD waits before it accepts a store's new address.
constexpr int kMoveAttempts = 125;

constexpr char kWayOut[] =
    "It may lack votes and acknowledged writes, so the store must not start. Restore the latest "
    "directory from the same disk; or declare the store lost (flotilla store declare-lost) and "
    "start a new store with an empty directory: PD then recreates the lost replicas "
    "(docs/repair.md, \"Old copies of data\")";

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

// Was the store refused because PD receives its heartbeats from another address?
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
      " is an older copy of itself, or its disk has lost what was synced: it knows ",
      start.generation(), " starts and its log has come to position ", start.position(),
      "; PD knows ", known.generation(), " starts and position ", known.position(), ". ", kWayOut));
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
  generation = {answer->generation(), 0};
  return WriteGeneration(data, generation);
}

}  // namespace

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
  // An earlier start ended before it got PD's response, or before it could write it down.
  if (generation.nonce != 0) RETURN_IF_ERROR(Begin(data, pd, self, generation));
  generation.nonce = std::max<uint64_t>(1, random.Next());
  RETURN_IF_ERROR(WriteGeneration(data, generation));
  RETURN_IF_ERROR(Begin(data, pd, self, generation));
  return generation.number;
}

}  // namespace flotilla::store
