// The ways in which one server, disk, thread, link or zone can fail and stay so.
#ifndef FLOTILLA_TESTS_SIM_FAULT_LASTING_FAULTS_H_
#define FLOTILLA_TESTS_SIM_FAULT_LASTING_FAULTS_H_

#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "tests/sim/cluster.h"

namespace flotilla::sim {

struct Victim {
  std::string host;
  StoreId raft_id;
  testing::SimScheduler* process = nullptr;
  std::function<void()> kill;
};

struct LastingFault {
  enum class Verdict {
    kAny,
    // Links of other servers fail too, so the report may name those.
    kSeveral,
    // PD's report names the victim.
    kNamed,
    // It is named, and leads nothing in the end.
    kOutlier,
    // All servers suffer alike, so none is named and no leader resigns.
    kNoAlarm,
  };

  std::string_view name;
  // It may let time pass.
  void (*begin)(Cluster& cluster, const Victim& victim);
  Verdict for_store = Verdict::kAny;
  // For PD's leader.
  Verdict for_member = Verdict::kAny;
  // Without them nothing shows the fault, so the verdict on the victim is kAny.
  bool needs_writes = false;
};

std::span<const LastingFault> LastingFaults();

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_FAULT_LASTING_FAULTS_H_
