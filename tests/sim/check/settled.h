// What must become true once all is healed: regions that tile, members that hold the same, and a PD
// that knows them.
#ifndef FLOTILLA_TESTS_SIM_CHECK_SETTLED_H_
#define FLOTILLA_TESTS_SIM_CHECK_SETTLED_H_

#include <map>
#include <string>

#include "tests/sim/cluster.h"

namespace flotilla::sim {

using AppliedIndexes = std::map<RegionId, Index>;
AppliedIndexes AppliedByLeaders(Cluster& cluster);

// Empty once leaders' regions tile the key space, none is in the middle of a change of members or a
// merge, every member has applied what its leader has, nobody else is there, and PD's leader knows
// the same regions; else what is missing, in words.
//
// Stores also propose entries without clients, such as consistency checks, so that one may be in
// flight at every look. A member that has applied what `earlier` names, and holds its leader's
// data, therefore counts as caught up too.
std::string WhatIsUnsettled(Cluster& cluster, const AppliedIndexes& earlier = {});

// REQUIRES: settled. All members of each region hold the same, and no store holds keys of regions
// that are not its own; else a violation.
void CheckReplicas(Cluster& cluster);

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_CHECK_SETTLED_H_
