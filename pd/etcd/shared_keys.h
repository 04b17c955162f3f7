// The small facts that clients share under etcd keys, behind all APIs that read and change them:
// etcd's own, MetaStorage, global configuration and resource groups. One place for what is allowed,
// what is written to the audit log, and how revisions are counted.
//
// Thread-safe.
#ifndef FLOTILLA_PD_ETCD_SHARED_KEYS_H_
#define FLOTILLA_PD_ETCD_SHARED_KEYS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/key_range.h"
#include "common/env/clock.h"
#include "etcd/mvccpb.pb.h"
#include "flotilla/pd_meta.pb.h"
#include "pd/etcd/key_reads.h"
#include "pd/leader/leadership.h"
#include "pd/meta/etcd_space.h"
#include "pd/meta/meta_reader.h"
#include "pd/meta/meta_store.h"
#include "tikv/pdpb.pb.h"
#include "tikv/resource_manager.pb.h"

namespace flotilla::pd {

// The keys that a client watches and its position in their history: shared by the APIs that define
// watches and the streams that serve them.
struct KeyWatch {
  KeyRange range;
  // The next revision, as stored (KeyHistory::Read).
  int64_t next = 0;
  // Events include the previous pair.
  bool with_before = false;
};

inline constexpr std::string_view kGroupSettingsPath = "resource_group/settings/";
// Nothing limits its clients. It exists in every cluster and cannot be deleted.
inline constexpr std::string_view kDefaultGroup = "default";
pdextra::ResourceGroup DefaultGroup();

// Ends a watch whose next changes were dropped from the history; `first` is the lowest stored
// revision that it still has.
absl::Status CompactedStatus(int64_t first);

class SharedKeys {
 public:
  using Changes = meta::v1::ChangeEtcd;
  // With stored revisions.
  using OnChanged = absl::AnyInvocable<void(absl::StatusOr<meta::v1::EtcdEvents>) &&>;

  // All must outlive it.
  SharedKeys(const Leadership* leadership, MetaStore* store, const env::Clock* clock)
      : leadership_(leadership), store_(store), clock_(clock), reads_(clock) {}

  // OK: what any leader has acknowledged is seen by Find. On any member. The callback may run on
  // the Raft worker, so it must leave the reading to reads().
  void Sync(MetaStore::ReadCallback callback) const { store_->Read(std::move(callback)); }
  // False: this member may be cut off, and miss changes. Watches ask once a second.
  bool ReachesLeader() const;
  // In the order of keys, with revisions as clients see them. `range_end` as in etcd: empty for the
  // one key, a zero byte for all from `key` on.
  std::vector<mvccpb::KeyValue> Find(std::string_view key, std::string_view range_end) const;
  // Like Find, but includes the default resource group, which need not be stored.
  std::vector<mvccpb::KeyValue> FindWithGroups(std::string_view key,
                                               std::string_view range_end) const;
  // As clients see it.
  int64_t Revision() const;
  uint64_t ClusterId() const;
  // The stored revision (KeyHistory::Read) at which a watch begins. `seen`: the first revision that
  // the client wants, as clients see it; 0 or less: the next one.
  int64_t NextRevision(int64_t seen) const;

  // Makes all changes or none, on the leader. Unavailable: another member leads. InvalidArgument:
  // what ChangeEtcd refuses, and a safe point that lies in the future. ResourceExhausted: see
  // KeyQuota.
  void Change(const pdpb::RequestHeader& caller, Changes changes, OnChanged done);
  // Proposes a write of etcd's API, and answers as MetaStore::Propose.
  void Run(const std::shared_ptr<LeaderState>& state, const pdpb::RequestHeader& caller,
           const meta::v1::EtcdCommand& etcd, MetaStore::Callback done);

  KeyReads& reads() { return reads_; }
  MetaReader reader() const { return store_->reader(); }
  const Leadership& leadership() const { return *leadership_; }
  const env::Clock& clock() const { return *clock_; }

 private:
  // If the put moves the safe point: checks the target, and records the caller as an application.
  absl::Status FollowSafePoint(const LeaderState& state, const pdpb::RequestHeader& caller,
                               const std::string& key, const std::string& value);

  const Leadership* const leadership_;
  MetaStore* const store_;
  const env::Clock* const clock_;
  KeyReads reads_;
  mutable std::atomic<env::Instant> next_probe_ = env::Instant();
  // The callbacks of the probes may outlive this object.
  const std::shared_ptr<std::atomic<int>> unanswered_probes_ = std::make_shared<std::atomic<int>>();
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_ETCD_SHARED_KEYS_H_
