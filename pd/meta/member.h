// A member of PD, and the list of them in a process' options: the founders of a cluster. Later the
// members are replicated state (members.h).
#ifndef FLOTILLA_PD_META_MEMBER_H_
#define FLOTILLA_PD_META_MEMBER_H_

#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"

namespace flotilla::pd {

struct Member {
  std::string name;
  // host:port, for clients and for the other members.
  std::string address;
  // Its Raft peer id, and its store id in the transport. A founder's id is derived from its name; a
  // member that joined later has a random one.
  PeerId id;
  // The release that it runs. Empty: not known.
  std::string version = {};

  bool operator==(const Member&) const = default;
};

// The same name gives the same id, never 0.
PeerId MemberId(std::string_view name);

class MemberList {
 public:
  // REQUIRES: `self` is the name of one of `members`; names and ids are unique. `self` gets the
  // release of this program.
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
