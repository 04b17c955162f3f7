// Starts the processes of a local cluster: PD first, which reports what has been removed since and
// allocates ids for new stores, then the stores.
#ifndef FLOTILLA_CLIENT_CLI_LOCAL_CLUSTER_STARTER_H_
#define FLOTILLA_CLIENT_CLI_LOCAL_CLUSTER_STARTER_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/cli/command.h"
#include "client/cli/local/local_cluster.h"
#include "client/cli/local/local_web.h"
#include "flotilla/membership.pb.h"

namespace flotilla::cli {

class ClusterStarter {
 public:
  // Both must outlive it. `is_new`: no server of the cluster was ever started. `healthy_within`: of
  // Start in all.
  ClusterStarter(CommandContext* context, LocalCluster* cluster, bool is_new,
                 env::Duration healthy_within);

  // Returns when the cluster is healthy. `stores`: as many as it is to have from now on.
  // FailedPrecondition: all servers were running, unless the caller detaches and `web` has a change
  // pending. A caller in the foreground would later stop servers that it has not started.
  absl::Status Start(std::optional<int> stores, const LocalWeb& web, bool detaches);
  // After Start: what a healthy cluster lacks, such as stores for the replicas that its rules ask
  // for.
  const std::vector<std::string>& notes() const { return notes_; }
  // After Start failed with this: do the servers keep running? Those of a cluster that has served
  // before do, once all are started: new stores may be what makes it healthy.
  bool KeepsRunning(const absl::Status& failure) const {
    return !is_new_ && all_started_ && !absl::IsCancelled(failure);
  }
  // After any other failure. Processes that were already running are unaffected.
  void StopStarted();

  // Null: all that were started run.
  static const LocalProcess* FindDead(ProcessControl& control, const LocalCluster& cluster);
  // FailedPrecondition names the port and what needs it.
  static absl::Status CheckPorts(ProcessControl& control, const LocalCluster& cluster);

 private:
  using Members = std::vector<membership::v1::MemberDetail>;

  absl::Status StartKind(LocalProcess::Kind kind);
  // Until a leader answers. Members of PD that were removed may end meanwhile.
  absl::Status AwaitPd();
  absl::StatusOr<Members> ListMembers();
  absl::Status NoteRemovedMembers();
  // By `flotilla pd recover`: former members are then not members until they have rejoined.
  absl::StatusOr<bool> WasPdRecovered(const Members& members);
  // With an empty directory the member joins by itself; with its old one it exits.
  absl::Status AwaitRejoin(LocalProcess& process);
  absl::Status NoteRemovedStores();
  void NoteRemoved(LocalProcess& process, bool is_replaced);
  absl::Status AddStores(int wanted);
  absl::Status AwaitHealthy();
  // Why the cluster is not healthy yet; empty: it is, as far as it can be with its stores.
  std::string WhatIsMissing();
  // Periodically reports what is missing.
  absl::Status PauseUntil(const std::string& missing);

  CommandContext* const context_;
  LocalCluster* const cluster_;
  const bool is_new_;
  const env::Instant deadline_;
  const env::Duration healthy_within_;
  bool all_started_ = false;
  env::Instant next_report_;
  std::unique_ptr<Session> session_;
  std::vector<std::string> started_;
  std::vector<std::string> notes_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_LOCAL_CLUSTER_STARTER_H_
