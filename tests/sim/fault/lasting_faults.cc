#include "tests/sim/fault/lasting_faults.h"

#include <chrono>
#include <set>
#include <utility>
#include <variant>
#include <vector>

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Verdict = LastingFault::Verdict;

// Returns the other servers of the victim's kind.
std::vector<std::string> PeersOf(Cluster& cluster, const Victim& victim) {
  std::vector<std::string> hosts;
  if (victim.host.starts_with("pd")) {
    for (const auto& node : cluster.pd()) hosts.push_back(node->host());
  } else {
    for (const auto& node : cluster.stores()) hosts.push_back(node->host());
  }
  std::erase(hosts, victim.host);
  return hosts;
}

void CutBothWays(Cluster& cluster, const std::string& one, const std::string& other) {
  cluster.Cut(one, other);
  cluster.Cut(other, one);
}

void CutInbound(Cluster& cluster, const Victim& victim) {
  for (const std::string& peer : PeersOf(cluster, victim)) cluster.Cut(peer, victim.host);
}

void CutOutbound(Cluster& cluster, const Victim& victim) {
  for (const std::string& peer : PeersOf(cluster, victim)) cluster.Cut(victim.host, peer);
}

void CutFromPd(Cluster& cluster, const Victim& victim) {
  for (const auto& node : cluster.pd()) CutBothWays(cluster, victim.host, node->host());
}

void HangLog(Cluster&, const Victim& victim) { victim.process->HoldStage("log-writer", true); }

void HangApply(Cluster&, const Victim& victim) {
  for (const char* stage : {"apply-0", "apply-1"}) victim.process->HoldStage(stage, true);
}

void HangReads(Cluster&, const Victim& victim) {
  for (const char* stage : {"keys-0", "keys-1"}) victim.process->HoldStage(stage, true);
}

// Behind one packet that is too large, TCP delivers nothing more on the connection for entries.
void LoseLargePackets(Cluster& cluster, std::set<StoreId> behind) {
  cluster.network().SetFilter([behind = std::move(behind)](const net::Envelope& envelope) {
    const raft::MessageBody& body = envelope.message.body;
    const bool replicates = std::holds_alternative<raft::AppendRequest>(body) ||
                            std::holds_alternative<raft::AppendResponse>(body) ||
                            std::holds_alternative<raft::AppendRejection>(body);
    return !replicates ||
           behind.contains(envelope.from_store) == behind.contains(envelope.to_store);
  });
}

// The stores in the victim's zone. A member of PD counts as in the zone of the last store.
std::vector<StoreNode*> ZoneOf(Cluster& cluster, const Victim& victim) {
  const StoreNode* const one = victim.host.starts_with("pd") ? cluster.stores().back().get()
                                                             : cluster.StoreOf(victim.raft_id);
  std::vector<StoreNode*> zone;
  for (const auto& node : cluster.stores()) {
    if (node->zone() == one->zone()) zone.push_back(node.get());
  }
  return zone;
}

void LoseLargePacketsOfZone(Cluster& cluster, const Victim& victim) {
  std::set<StoreId> behind = {victim.raft_id};
  for (const StoreNode* node : ZoneOf(cluster, victim)) behind.insert(node->id());
  LoseLargePackets(cluster, std::move(behind));
}

// TCP turns a loss into a delay. The id 0 stands for all servers.
void DelayLinks(Cluster& cluster, StoreId id, double share) {
  testing::NetworkFaults faults = cluster.plan().network;
  faults.further_delay = [id, share, random = env::Random(cluster.plan().seed)](
                             const net::Envelope& envelope) mutable {
    const bool is_hit = id == StoreId() || envelope.from_store == id || envelope.to_store == id;
    return milliseconds(is_hit && random.Chance(share) ? 200 : 0);
  };
  cluster.network().SetFaults(faults);
}

void Flap(Cluster& cluster, const Victim& victim) {
  for (int outage = 0; outage < 3; ++outage) {
    cluster.Isolate(victim.host);
    cluster.RunFor(seconds(4));
    cluster.HealLinks();
    cluster.RunFor(seconds(7));
  }
}

void LoseZone(Cluster& cluster, const Victim& victim) {
  cluster.Isolate(cluster.PdLeader()->host());
  for (const StoreNode* node : ZoneOf(cluster, victim)) cluster.Isolate(node->host());
}

// The clients share a zone with one store and one member, and PD's leader with another store.
void CutZonesApart(Cluster& cluster, const Victim&) {
  const Victim leader{.host = cluster.PdLeader()->host(), .raft_id = {}, .kill = {}};
  for (const std::string& far : {leader.host, cluster.stores().front()->host()}) {
    cluster.fabric().CutFromClients(far);
    for (const std::string& near :
         {PeersOf(cluster, leader).front(), cluster.stores().back()->host()})
      CutBothWays(cluster, far, near);
  }
}

void SlowAllDisks(Cluster& cluster, const Victim&) {
  for (auto& node : cluster.stores()) node->scheduler().SlowStage("log-writer", milliseconds(300));
}

// As when the storage system below all stores fails over.
void PauseAllDisks(Cluster& cluster, const Victim&) {
  for (auto& node : cluster.stores()) node->scheduler().DelayStages("log-writer", seconds(3));
}

constexpr LastingFault kLastingFaults[] = {
    {"killed", [](Cluster&, const Victim& it) { it.kill(); }},
    {"frozen", [](Cluster&, const Victim& it) { it.process->Pause(); }},
    {"powered-off", [](Cluster& cluster, const Victim& it) { cluster.Isolate(it.host); }},
    {"zone-lost", LoseZone},
    {"cut-inbound", CutInbound, Verdict::kOutlier},
    {"cut-outbound", CutOutbound, Verdict::kOutlier},
    {"link-cut",
     [](Cluster& cluster, const Victim& it) {
       CutBothWays(cluster, it.host, PeersOf(cluster, it).back());
     }},
    {"cut-from-pd", CutFromPd, Verdict::kOutlier},
    {"cut-from-clients",
     [](Cluster& cluster, const Victim& it) { cluster.fabric().CutFromClients(it.host); },
     Verdict::kNoAlarm, Verdict::kNoAlarm},
    {"cut-from-pd-leader",
     [](Cluster& cluster, const Victim& it) {
       CutBothWays(cluster, it.host, cluster.PdLeader()->host());
     },
     Verdict::kNamed},
    {"zones-apart", CutZonesApart, Verdict::kSeveral, Verdict::kSeveral},
    {"log-hangs", HangLog, Verdict::kOutlier, Verdict::kOutlier},
    {"log-hangs-without-pd",
     [](Cluster& cluster, const Victim& it) {
       HangLog(cluster, it);
       CutFromPd(cluster, it);
     },
     Verdict::kOutlier},
    {"reads-hang", HangReads},
    {"disk-hangs",
     [](Cluster& cluster, const Victim& it) {
       HangLog(cluster, it);
       HangReads(cluster, it);
     },
     Verdict::kOutlier, Verdict::kOutlier},
    {"apply-hangs", HangApply, Verdict::kOutlier, Verdict::kOutlier, /*needs_writes=*/true},
    {"raft-thread-hangs", [](Cluster&, const Victim& it) { it.process->HoldStage("raft-0", true); },
     Verdict::kNamed, Verdict::kNamed},
    {"large-packets-lost",
     [](Cluster& cluster, const Victim& it) { LoseLargePackets(cluster, {it.raft_id}); },
     Verdict::kOutlier, Verdict::kOutlier},
    {"zone-loses-large-packets", LoseLargePacketsOfZone, Verdict::kSeveral, Verdict::kSeveral},
    {"slow-disk",
     [](Cluster&, const Victim& it) { it.process->SlowStage("log-writer", milliseconds(30)); },
     Verdict::kOutlier, Verdict::kOutlier, /*needs_writes=*/true},
    {"slow-network", [](Cluster& cluster, const Victim& it) { DelayLinks(cluster, it.raft_id, 1); },
     Verdict::kOutlier, Verdict::kOutlier},
    {"lossy-network",
     [](Cluster& cluster, const Victim& it) { DelayLinks(cluster, it.raft_id, 0.3); },
     Verdict::kOutlier, Verdict::kOutlier},
    {"flapping", Flap, Verdict::kOutlier},
    {"all-disks-slow", SlowAllDisks, Verdict::kNoAlarm, Verdict::kNoAlarm},
    {"all-disks-pause", PauseAllDisks, Verdict::kNoAlarm, Verdict::kNoAlarm},
    {"all-links-slow", [](Cluster& cluster, const Victim&) { DelayLinks(cluster, StoreId(), 1); },
     Verdict::kNoAlarm, Verdict::kNoAlarm},
};

}  // namespace

std::span<const LastingFault> LastingFaults() { return kLastingFaults; }

}  // namespace flotilla::sim
