#include "tests/client/fake/fake_membership.h"

#include <utility>

namespace flotilla::client::testing {

using membership::v1::MemberDetail;

FakeMembership::FakeMembership() {
  for (uint64_t id = 1; id <= 3; ++id) {
    MemberDetail& detail = members.emplace_back();
    detail.mutable_member()->set_id(id);
    detail.mutable_member()->set_name("pd-" + std::to_string(id));
    detail.mutable_member()->set_address("127.0.0.1:" + std::to_string(2378 + id));
    detail.set_is_leader(id == 1);
    detail.set_answers(true);
  }
}

absl::Status FakeMembership::Call(std::string_view method, const Message& request,
                                  Message* response) {
  if (method.ends_with("/GetMembers")) {
    if (timeouts > 0) {
      --timeouts;
      return absl::DeadlineExceededError("Deadline Exceeded");
    }
    List(dynamic_cast<membership::v1::GetMembersResponse*>(response));
  } else if (method.ends_with("/TransferLeader")) {
    Transfer(dynamic_cast<const membership::v1::TransferLeaderRequest&>(request).member_id());
  } else if (!refusal.empty()) {
    return absl::UnknownError(refusal);
  } else {
    const uint64_t id =
        dynamic_cast<const membership::v1::RemoveMemberRequest&>(request).member_id();
    for (MemberDetail& detail : members) {
      if (detail.member().id() == id) detail.set_role(membership::v1::LEAVING);
    }
  }
  return absl::OkStatus();
}

void FakeMembership::List(membership::v1::GetMembersResponse* response) {
  response->set_cluster_version("0.6.0");
  for (const MemberDetail& detail : members) *response->add_members() = detail;
  std::erase_if(members,
                [](const MemberDetail& one) { return one.role() == membership::v1::LEAVING; });
}

void FakeMembership::Transfer(uint64_t id) {
  if (std::exchange(next_leader_, id) != id) return;
  for (MemberDetail& detail : members) detail.set_is_leader(detail.member().id() == id);
}

}  // namespace flotilla::client::testing
