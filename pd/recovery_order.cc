#include "pd/recovery_order.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "common/base/checksum.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/env/random.h"
#include "pd/data_dir.h"
#include "pd/founding/founding_record.h"
#include "pd/member/last_state.h"
#include "pd/meta/member_commands.h"
#include "pd/recovery/recovered_state.h"
#include "pd/storage.h"

namespace flotilla::pd {
namespace {

using pdrecovery::v1::Order;

constexpr std::string_view kMagic = "flotilla-pd-recovery 1\n";
constexpr uint64_t kMaxFileBytes = 1 << 30;

std::string OrderIn(const std::string& dir) { return dir + "/RECOVERY"; }
std::string StateIn(const std::string& dir) { return dir + "/RECOVERY.state"; }

absl::Status Write(env::FileSystem& files, const std::string& path,
                   const google::protobuf::MessageLite& message) {
  return env::WriteFileAtomically(files, path, Seal(kMagic, message.SerializeAsString()));
}

template <typename Message>
absl::StatusOr<Message> Read(const env::FileSystem& files, const std::string& path) {
  ASSIGN_OR_RETURN(const std::string data, env::ReadFile(files, path, kMaxFileBytes));
  const auto body = Unseal(kMagic, data);
  Message message;
  if (body && message.ParseFromArray(body->data(), static_cast<int>(body->size()))) return message;
  return absl::DataLossError(absl::StrCat(path, " does not match its checksum"));
}

absl::Status RemoveDatabases(env::FileSystem& files, const std::string& dir) {
  for (const char* name : {"/COMPLETE", "/log", "/meta"})
    RETURN_IF_ERROR(files.RemoveAll(dir + name));
  return absl::OkStatus();
}

// The new state, from all that the disk has of the old one.
absl::StatusOr<meta::v1::Snapshot> MakeState(env::FileSystem& files,
                                             const encryption::KeyStore& keys,
                                             const std::string& dir, const Order& order,
                                             const membership::v1::Member& self) {
  if (!order.uses_disk()) return MakeRecoveredState(order, {}, {}, self);
  ASSIGN_OR_RETURN(const Engines engines, OpenEnginesIn(files, keys, dir));
  return RecoverFromDisk(order, *engines.meta, *engines.log, self);
}

absl::Status Begin(env::FileSystem& files, encryption::KeyStore& keys, const std::string& dir,
                   const Order& order, const Member& self) {
  if (!files.Exists(StateIn(dir))) {
    ASSIGN_OR_RETURN(const meta::v1::Snapshot made,
                     MakeState(files, keys, dir, order, ToProto(self)));
    RETURN_IF_ERROR(Write(keys.files(), StateIn(dir), made));
  }
  // From here on the old databases are not needed.
  RETURN_IF_ERROR(RemoveDatabases(files, dir));
  ASSIGN_OR_RETURN(const auto state, Read<meta::v1::Snapshot>(keys.files(), StateIn(dir)));
  ASSIGN_OR_RETURN(const Engines engines, OpenEnginesIn(files, keys, dir));
  return WriteFirstState(*engines.meta, state, {self.id});
}

}  // namespace

Order RejoinOrder() {
  Order order;
  order.set_rejoin(true);
  order.set_member_id(std::max<uint64_t>(1, env::Random(env::Random::SystemSeed()).Next()));
  return order;
}

absl::Status WriteOrder(env::FileSystem& files, const std::string& dir, const Order& order) {
  // An earlier order may have been carried out and left its state file behind.
  RETURN_IF_ERROR(files.RemoveAll(StateIn(dir)));
  return Write(files, OrderIn(dir), order);
}

bool HasOrder(const env::FileSystem& files, const std::string& dir) {
  return files.Exists(OrderIn(dir));
}

absl::Status CarryOutOrder(env::FileSystem& files, encryption::KeyStore& keys,
                           const std::string& dir, const Member& self) {
  ASSIGN_OR_RETURN(const Order order, Read<Order>(keys.files(), OrderIn(dir)));
  const Member renewed{self.name, self.address, PeerId(order.member_id())};
  if (order.rejoin()) {
    LOG_WARN("PD member {}: drops its data, and joins PD as a new member", self.name);
    RETURN_IF_ERROR(RemoveDatabases(files, dir));
  } else {
    LOG_WARN("PD member {}: recovers PD of cluster {} from {}, as its only member", self.name,
             order.cluster_id(), order.has_copy() ? "a store's copy" : "the remaining data");
    RETURN_IF_ERROR(Begin(files, keys, dir, order, renewed));
  }
  RETURN_IF_ERROR(DataDir::Rename(files, dir, renewed));
  FoundingRecord founding;
  founding.founded = true;
  RETURN_IF_ERROR(env::WriteFileAtomically(files, dir + "/FOUNDING", EncodeFounding(founding)));
  RETURN_IF_ERROR(files.Remove(OrderIn(dir)));
  RETURN_IF_ERROR(files.SyncDir(dir));
  return files.RemoveAll(StateIn(dir));
}

}  // namespace flotilla::pd
