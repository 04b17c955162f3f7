// The leader of a PD with TLS, in which the user ada owns a prefix of the keyspace `own`.
#ifndef FLOTILLA_TESTS_PD_API_USERS_FIXTURE_H_
#define FLOTILLA_TESTS_PD_API_USERS_FIXTURE_H_

#include <string>

#include "common/auth/state_changes.h"
#include "common/base/proto_text.h"
#include "pd/api/auth_api.h"
#include "pd/api/gc_api.h"
#include "pd/tso/timestamp.h"
#include "tests/common/auth/users.h"
#include "tests/pd/etcd_fixture.h"

namespace flotilla::pd {

class PdUsersTest : public EtcdFixture {
 protected:
  PdUsersTest() {
    Bootstrap();
    CHECK_OK(store_.Apply(FromText<meta::v1::Command>("create_keyspace { name: 'own' }")).status());
    Call(api_, &AuthApi::Follow,
         FromText<auth::v1::FollowRequest>("store_id: 1 key_format: FORMAT_V2"));
    EXPECT_EQ(Change("name: 'ada' create {}"), "");
    EXPECT_EQ(
        Change("name: 'ada' grant { scope { keyspace: 'own' prefix: 'a' } right: RIGHT_OWNER }"),
        "");
  }

  void Become(const std::string& name) { caller_ = users_.Named({name}); }
  // These return the refusal, or an empty text.
  template <typename Api, typename Request, typename Response, typename Reply>
  std::string Try(Api& api, void (Api::*method)(const Request&, Response*, Reply),
                  const std::string& text) {
    auto request = FromText<Request>(text);
    if (caller_ != nullptr) request.mutable_header()->set_caller_id(caller_->name);
    const Response response = Call(api, method, request);
    return std::string(status_.message()) + response.header().error().message();
  }
  std::string Change(const std::string& text) {
    std::string refusal = Try(api_, &AuthApi::Change, "change {" + text + "}");
    api_.RunOnce();
    return refusal;
  }
  void Restore(const std::string& text) {
    const auto saved = FromText<auth::v1::State>(text);
    for (const auth::NamedChange& one : auth::ChangesToAdd(saved, *users_.directory.state())) {
      ASSERT_EQ(Change(OneLineText(one.change)), "") << one.text;
    }
    EXPECT_TRUE(auth::ChangesToAdd(saved, *users_.directory.state()).empty());
  }
  std::string SetBarrier(const std::string& id, int64_t seconds, int64_t age_seconds = 0) {
    const Timestamp at{clock_.WallMillis() - age_seconds * 1000, 0};
    return Try(gc_, &GcApi::SetGCBarrier,
               absl::StrCat("barrier_id: '", id, "' barrier_ts: ", at.Packed(),
                            " ttl_seconds: ", seconds));
  }
  std::string DeleteBarrier(const std::string& id) {
    return Try(gc_, &GcApi::DeleteGCBarrier, "barrier_id: '" + id + "'");
  }
  std::string LastAudit() {
    const audit::v1::Entry entry = AuditedChanges().back();
    return absl::StrCat(entry.who(), " ", entry.action(), " ", entry.subject());
  }

  auth::TestUsers users_;
  PageFetcher provider_;
  AuthApi api_{{&guard_, &store_, &clock_, &users_.directory, &users_.policy, &metrics_,
                std::ref(provider_)}};
  GcApi gc_{&guard_, &store_, &clock_};
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_API_USERS_FIXTURE_H_
