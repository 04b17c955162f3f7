#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

constexpr Scheduler kSchedulers[] = {
    {.name = "evict-leader",
     .description = "Moves leaders away from stores that are stopping, being removed, slow or "
                    "full, or have a leader weight of 0.",
     .kind = OperatorKind::kLeader,
     .schedule = &EvictLeaders,
     .is_bulk = true},
    {.name = "balance-ring-leader",
     .description = "Balances the leaders of each hash-partitioned keyspace over the stores by "
                    "weight. Pausing balance-ring also pauses it.",
     .kind = OperatorKind::kLeader,
     .schedule = &BalanceRingLeaders,
     .is_bulk = true},
    {.name = "balance-ring",
     .description =
         "Balances the replicas of each hash-partitioned keyspace over the stores by weight.",
     .kind = OperatorKind::kRegion,
     .schedule = &BalanceRings},
    {.name = "balance-leader",
     .description = "Balances the leaders of regions outside hash-partitioned keyspaces over the "
                    "stores by weight.",
     .kind = OperatorKind::kLeader,
     .schedule = &BalanceLeaders,
     .is_bulk = true},
    {.name = "balance-region",
     .description = "Balances the data of regions outside hash-partitioned keyspaces over the "
                    "stores by weight and free disk space.",
     .kind = OperatorKind::kRegion,
     .schedule = &BalanceRegions},
    {.name = "hot-region",
     .description = "Balances hot regions, those with the most reads and writes, over the stores.",
     .kind = OperatorKind::kLeader,
     .schedule = &SpreadHotRegions},
    {.name = "reduce-partners",
     .description = "Swaps replicas between stores that have more partners than "
                    "schedule.store-partners. It may copy all data, so it is off until resumed.",
     .is_usual = false,
     .kind = OperatorKind::kRegion,
     .schedule = &ReducePartners},
    {.name = "shuffle-leader",
     .description = "For tests: moves leaders at random.",
     .is_usual = false,
     .kind = OperatorKind::kLeader,
     .schedule = &ShuffleLeaders},
    {.name = "shuffle-region",
     .description = "For tests: moves replicas at random.",
     .is_usual = false,
     .kind = OperatorKind::kRegion,
     .schedule = &ShuffleRegions},
    {.name = "random-merge",
     .description = "For tests: merges neighbours at random.",
     .is_usual = false,
     .kind = OperatorKind::kMerge,
     .schedule = &MergeAtRandom},
};

}  // namespace

std::span<const Scheduler> AllSchedulers() { return kSchedulers; }

}  // namespace flotilla::pd
