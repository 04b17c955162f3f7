// A member of PD, and the list of them in a process' options: the founders of a cluster. Later the
// members are replicated state (members.h).
#ifndef FLOTILLA_PD_META_MEMBER_H_
#define FLOTILLA_PD_META_MEMBER_H_

#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"

namespace flotilla::pd {

// Raised with each release that adds a replicated command, or a field to one: members apply
// commands that they do not know as errors, and would come to different states. What a level adds:
//   1  deletion of keyspaces, the audit log, temporary options, hidden tombstones, region
//      labels; options of stores, which older leaders take for wrong; deletion of etcd keys,
//      several of them at a time; the external timestamp; the cluster's version
// A leader proposes those only once MetaStore::MayPropose says so.
inline constexpr uint32_t kCommandLevel = 1;
inline constexpr uint32_t kAuditCommandLevel = 1;
inline constexpr uint32_t kDeleteKeyspaceCommandLevel = 1;
inline constexpr uint32_t kStoreOptionsCommandLevel = 1;
inline constexpr uint32_t kTemporaryOptionsCommandLevel = 1;
inline constexpr uint32_t kHideStoreCommandLevel = 1;
inline constexpr uint32_t kRegionLabelsCommandLevel = 1;
inline constexpr uint32_t kChangeEtcdCommandLevel = 1;
inline constexpr uint32_t kExternalTimestampCommandLevel = 1;
inline constexpr uint32_t kClusterVersionCommandLevel = 1;

struct Member {
  std::string name;
  // host:port, for clients and for the other members.
  std::string address;
  // Its Raft peer id, and its store id in the transport. A founder's id is derived from its name; a
  // member that joined later has a random one.
  PeerId id;
  // These describe the program that it runs. Flotilla 0.1.0 reports neither: empty and 0.
  std::string version = {};
  uint32_t command_level = 0;

  bool operator==(const Member&) const = default;
};

// The same name gives the same id, never 0.
PeerId MemberId(std::string_view name);

class MemberList {
 public:
  // REQUIRES: `self` is the name of one of `members`; names and ids are unique. `self` gets the
  // version and the command level of this program.
  MemberList(std::vector<Member> members, std::string_view self);

  const std::vector<Member>& all() const { return members_; }
  const Member& self() const { return members_[self_]; }
  // Null: none.
  const Member* Find(PeerId id) const;

 private:
  std::vector<Member> members_;
  size_t self_ = 0;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_MEMBER_H_
