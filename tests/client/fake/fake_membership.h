// The members of the fake cluster's PD: who is removed is leaving when somebody looks first, and
// gone the next time; who is to lead does so at the second request.
//
// Not thread-safe: for tests that have one client.
#ifndef FLOTILLA_TESTS_CLIENT_FAKE_FAKE_MEMBERSHIP_H_
#define FLOTILLA_TESTS_CLIENT_FAKE_FAKE_MEMBERSHIP_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "flotilla/membership.pb.h"

namespace flotilla::client::testing {

class FakeMembership {
 public:
  using Message = google::protobuf::Message;

  // pd-1, which leads, to pd-3, with the ids 1 to 3.
  FakeMembership();

  absl::Status Call(std::string_view method, const Message& request, Message* response);

  std::vector<membership::v1::MemberDetail> members;
  // Why nobody can be removed; empty: anybody can.
  std::string refusal;
  // So many requests for the list of members time out.
  int timeouts = 0;

 private:
  void List(membership::v1::GetMembersResponse* response);
  void Transfer(uint64_t id);

  uint64_t next_leader_ = 0;
};

}  // namespace flotilla::client::testing

#endif  // FLOTILLA_TESTS_CLIENT_FAKE_FAKE_MEMBERSHIP_H_
