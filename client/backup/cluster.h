// What backups, restores, logs and mirrors ask about a whole cluster. It is used by the coroutines
// of one runtime.
#ifndef FLOTILLA_CLIENT_BACKUP_CLUSTER_H_
#define FLOTILLA_CLIENT_BACKUP_CLUSTER_H_

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "client/backup/cluster_keys.h"
#include "client/backup/runtime.h"
#include "flotilla/backup_jobs.pb.h"
#include "flotilla/backup_manifest.pb.h"

namespace flotilla::backup {

// Which keys a command works on.
struct Scope {
  // Unset: everything. Empty: the plain keys.
  std::optional<std::string> keyspace;
  // With API V1: the plain keys are transactional.
  bool is_transactional = false;
};

// Transactional keys, and raw keys with history. `has_raw_history` is as in v1::Contents.
bool HasFeed(const v1::KeySet& set, bool has_raw_history);

class Cluster {
 public:
  // Both must outlive it. Only a client of API V1 accepts stores that have no keyspaces.
  Cluster(Runtime* runtime, client::KeySets* key_sets, client::ApiVersion api_version)
      : runtime_(runtime), key_sets_(key_sets), api_version_(api_version) {}

  Runtime& runtime() const { return *runtime_; }
  uint64_t id() const { return pd().cluster_id().value(); }

  // The last of `count` timestamps in a row.
  TaskOr<uint64_t> NewTimestamp(uint32_t count = 1);
  TaskOr<size_t> CountStores();
  // As far as PD has heard of them.
  TaskOr<std::vector<metapb::Region>> FencedRegions();
  // PD moves these regions to different stores, if it can.
  StatusTask Scatter(const std::vector<RegionId>& regions);

  // False: the stores serve API V1.
  TaskOr<bool> HasKeyspaces();
  // Of the keyspace that was created last, even if it is deleted.
  TaskOr<uint32_t> LastKeyspaceNumber();
  // The sets of keys that the cluster has now. The only parts are those that can have no keys.
  TaskOr<v1::Contents> ListSets(const Scope& scope);
  // Creates the set's keyspace with its config and state, if `creates` and there is none. One that
  // exists then gets history if the set has it.
  // FailedPrecondition: the keyspace of that name orders its keys differently.
  StatusTask PrepareKeyspace(const v1::KeySet& set, bool creates);
  StatusTask SetDisabled(uint32_t keyspace_id, bool is_disabled);
  // The keys of that kind in the keyspace that has the set's name now.
  TaskOr<ClusterKeys> OpenByName(const v1::KeySet& set);
  // The same keys, of which the raw client takes the arc for a part of the key, as rows and the
  // events of logs have it.
  ClusterKeys WithoutRing(const ClusterKeys& keys);
  // These two serve no data. The first has the order of the set's keys, for a keyspace that does
  // not exist yet. The keys of the second are the borders of regions, whose fences it changes as a
  // whole.
  absl::StatusOr<ClusterKeys> OpenLike(const v1::KeySet& set);
  ClusterKeys OpenRegions();
  // Splits regions so that none has both keys of the ranges and others.
  StatusTask Isolate(const ClusterKeys& keys, const std::vector<KeyRange>& ranges);
  // For a set from ListSets. NotFound: its keyspace is gone, also if another one has its name.
  TaskOr<ClusterKeys> OpenListed(const v1::KeySet& set);

  TaskOr<keyspacepb::KeyspaceMeta> SwitchHistory(std::string keyspace, bool is_on);
  // Returns when the raw keys that ListSets finds have history. A barrier or their keyspace's
  // config must ask for it. The result is Contents.has_raw_history.
  TaskOr<bool> AwaitHistory(const Scope& scope);

  // It fails if garbage collection has passed the timestamp. The raw keys of `scope` have history
  // while the barrier exists, if the cluster can switch it.
  StatusTask SetBarrier(std::string name, uint64_t timestamp, std::chrono::seconds ttl,
                        Scope scope);
  // NotFound: there is none.
  StatusTask DeleteBarrier(std::string name);
  TaskOr<uint64_t> SafePoint();

  // Call it before judging what has expired, because this machine's clock may be wrong.
  StatusTask LearnTime();
  TaskOr<v1::Jobs> GetJobs();
  StatusTask ChangeJobs(const v1::JobsChange& change);

  TaskOr<keyspacepb::KeyspaceMeta> FindKeyspace(const std::string& name);
  template <typename Response, typename Request>
  TaskOr<Response> CallPd(const char* method, const Request& request) {
    co_return co_await runtime_->Await<absl::StatusOr<Response>>(
        [&](auto done) { pd().CallMethod<Request, Response>(method, request, done); });
  }
  // For a call that the command can do without: PermissionDenied leaves nothing in the audit log.
  template <typename Response, typename Request>
  TaskOr<Response> CallPdIfAllowed(const char* method, const Request& request) {
    CO_RETURN_IF_ERROR(co_await CheckMayCall(method));
    co_return co_await CallPd<Response>(method, request);
  }
  StatusTask CheckMayCall(const char* method);

 private:
  pdclient::PdClient& pd() const { return key_sets_->pd(); }
  TaskOr<std::vector<keyspacepb::KeyspaceMeta>> ListKeyspaces();
  TaskOr<bool> CanSwitchHistory();

  Runtime* runtime_;
  client::KeySets* key_sets_;
  client::ApiVersion api_version_;
  std::optional<bool> has_keyspaces_;
  // An upgrade can make it true.
  bool can_switch_history_ = false;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CLUSTER_H_
