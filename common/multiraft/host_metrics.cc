#include "common/multiraft/host_metrics.h"

#include <string>

namespace flotilla::multiraft {
namespace {

metrics::Histogram& AddStage(metrics::Registry& registry, const std::string& stage) {
  return registry.AddHistogram(
      "flotilla_raft_write_stage_seconds",
      "Latency of writes by stage: propose (queueing for a raft worker), commit, apply",
      metrics::LatencyBounds(), {{"stage", stage}});
}

}  // namespace

HostMetrics::HostMetrics(metrics::Registry& registry)
    : proposals(registry.AddCounter("flotilla_raft_proposals_total",
                                    "Proposals appended to the Raft log")),
      proposals_refused(
          registry.AddCounter("flotilla_raft_proposals_refused_total",
                              "Proposals refused before they were appended to the Raft log")),
      proposals_expired(registry.AddCounter("flotilla_raft_proposals_expired_total",
                                            "Proposals not committed within their deadlines")),
      entries_proposed(
          registry.AddCounter("flotilla_raft_entries_proposed_total",
                              "Raft log entries proposed; one entry holds one or more proposals")),
      entries_on_fast_path(registry.AddCounter(
          "flotilla_raft_fast_path_entries_total",
          "Raft log entries that leaders and followers replicated on the fast path")),
      reads_by_lease(registry.AddCounter(
          "flotilla_raft_reads_total",
          "Linearizable reads on raft workers, by leader lease or ReadIndex", {{"by", "lease"}})),
      reads_by_index(registry.AddCounter(
          "flotilla_raft_reads_total",
          "Linearizable reads on raft workers, by leader lease or ReadIndex", {{"by", "index"}})),
      requests_busy(registry.AddCounter("flotilla_raft_requests_busy_total",
                                        "Raft requests refused because a queue was full")),
      propose_seconds(AddStage(registry, "propose")),
      commit_seconds(AddStage(registry, "commit")),
      apply_seconds(AddStage(registry, "apply")),
      messages_sent(registry.AddCounter("flotilla_raft_peer_messages_sent_total",
                                        "Raft messages that peers passed to the transport")),
      messages_dropped(registry.AddCounter("flotilla_raft_peer_messages_dropped_total",
                                           "Raft messages dropped by peers: inbox or apply queue "
                                           "full, not accepted, or address unknown")),
      rounds(registry.AddCounter("flotilla_raft_rounds_total",
                                 "Loop iterations of raft workers that had work")),
      readies(registry.AddCounter("flotilla_raft_readies_total", "Raft Ready batches processed")),
      elections_started(
          registry.AddCounter("flotilla_raft_elections_total", "Elections started by local peers")),
      resignations(registry.AddCounter(
          "flotilla_raft_resignations_total",
          "Leaders that resigned because their disk, threads or links made no progress")),
      leaders(registry.AddGauge("flotilla_raft_leaders", "Raft groups led by this store")),
      groups(registry.AddGauge("flotilla_raft_groups", "Raft groups with a replica on this store")),
      groups_resting(registry.AddGauge("flotilla_raft_groups_resting", "Hibernated Raft groups")),
      pulses_sent(registry.AddCounter("flotilla_raft_pulses_sent_total",
                                      "Requests for support sent to other stores")),
      pulses_received(registry.AddCounter("flotilla_raft_pulses_received_total",
                                          "Requests for support received from other stores")),
      apply_batch_entries(registry.AddHistogram("flotilla_apply_batch_entries",
                                                "Raft log entries applied per engine write",
                                                metrics::ExponentialBounds(1, 2, 14))),
      apply_batch_bytes(registry.AddHistogram(
          "flotilla_apply_batch_bytes", "Size in bytes of the engine writes that apply entries",
          metrics::ExponentialBounds(128, 4, 10))),
      snapshots_installed(
          registry.AddCounter("flotilla_apply_snapshots_total", "Raft snapshots installed")),
      entries_truncated(registry.AddCounter("flotilla_raft_log_truncated_entries_total",
                                            "Raft log entries truncated")),
      flushes_started(
          registry.AddCounter("flotilla_raft_log_flushes_total",
                              "Flushes of the data engine started to allow log truncation")),
      log_bytes(registry.AddGauge("flotilla_raft_log_bytes",
                                  "Size of all Raft logs in bytes, without truncated entries")),
      log_limit_bytes(
          registry.AddGauge("flotilla_raft_log_limit_bytes",
                            "Size up to which all Raft logs are kept for lagging followers")),
      entry_cache_bytes(registry.AddGauge("flotilla_raft_entry_cache_bytes",
                                          "Size of the cached Raft log entries in bytes")),
      fetches(registry) {}

}  // namespace flotilla::multiraft
