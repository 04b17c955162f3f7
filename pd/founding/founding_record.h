// The founding record in a member's data directory, and the decisions that follow from it and from
// the other members' records.
//
// The danger: a member's directory is emptied, it starts again, and casts votes or acknowledgements
// that contradict lost ones. So no member takes part in Raft before the cluster is *founded*: every
// directory has an incarnation, named by a nonce that is drawn when the directory is empty; all
// members learn the nonces of all, persist them as the *founders*, and begin once all are known to
// have persisted the same. An incarnation persists its founders only once.
//
// So no two foundings share an incarnation: it would have persisted both. Once a cluster is
// founded, an emptied member is a new incarnation and not a founder of it, and cannot found another
// cluster until *every* other member was emptied too. It is refused, or waits.
//
// The steps of a first start, and what a crash between them leaves:
//  1. The nonce is on disk. Before: it was never sent, and another one is drawn. After: each later
//     start sends the same one, so that members that have persisted it recognize this one.
//  2. The nonces of all members are known, and are on disk as the founders. Before: they are asked
//     for again. After: they stay, however long the others take.
//  3. All others have the same founders, or one of them takes part already and has the same: that
//     is on disk. Before: they are asked again; a member that takes part always answers so, and one
//     such answer is enough. After: this member takes part at each start without asking.
//  4. It takes part. Everything from here on is Raft's.
// A member that is slow, or that comes weeks later, finds the others founded with its own nonce and
// joins them: it was a founder and has promised nothing yet.
//
// Not covered: a directory restored from an older copy. It has the same incarnation's nonce.
#ifndef FLOTILLA_PD_FOUNDING_FOUNDING_RECORD_H_
#define FLOTILLA_PD_FOUNDING_FOUNDING_RECORD_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pd/meta/member.h"

namespace flotilla::pd {

// Nonces by the names of members.
using Founders = std::map<std::string, uint64_t>;

struct FoundingRecord {
  // 0: the member started alone, so its directory has no record.
  uint64_t nonce = 0;
  // Empty, or of all members.
  Founders founders;
  bool founded = false;

  bool operator==(const FoundingRecord&) const = default;
};

// As it is stored.
std::string EncodeFounding(const FoundingRecord& record);
// DataLoss: it does not match its checksum.
absl::StatusOr<FoundingRecord> DecodeFounding(std::string_view data);

// What another member has answered.
struct Heard {
  FoundingRecord record;
  uint64_t cluster_id = 0;
  // PD was recovered since: founders' ids are not used any more.
  bool is_recovered = false;
};

// What a member that does not take part yet does next.
struct FoundingStep {
  enum class Kind {
    // Nothing: members are missing, or have not come as far.
    kWait,
    // Persists `founders`.
    kRemember,
    // Takes part.
    kJoin,
    // Joins a recovered PD, as a new member with a new id.
    kEnrol,
    // Stops, because of `why`: its directory, or another founder's, was emptied.
    kRefuse,
  };
  Kind kind = Kind::kWait;
  Founders founders;
  std::string why;
};

// `heard`: the newest answer of each member that has answered. REQUIRES: `own` is not founded.
FoundingStep NextStep(const MemberList& members, const FoundingRecord& own,
                      const std::map<std::string, Heard>& heard);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_FOUNDING_FOUNDING_RECORD_H_
