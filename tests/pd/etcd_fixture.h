// etcd's API at one member that leads, with requests and answers as text.
#ifndef FLOTILLA_TESTS_PD_ETCD_FIXTURE_H_
#define FLOTILLA_TESTS_PD_ETCD_FIXTURE_H_

#include <google/protobuf/text_format.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "pd/etcd/etcd_api.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {

template <typename Message>
Message FromText(const std::string& text) {
  Message message;
  CHECK(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

// "a=1 b=2".
inline std::string PairsText(const google::protobuf::RepeatedPtrField<mvccpb::KeyValue>& pairs) {
  std::string text;
  for (const auto& pair : pairs) {
    absl::StrAppend(&text, text.empty() ? "" : " ", pair.key(), "=", pair.value());
  }
  return text;
}

class EtcdFixture : public LeaderFixture {
 protected:
  // The call's status is in `status_`.
  template <typename Request, typename Response, typename Reply>
  Response Etcd(void (EtcdApi::*method)(const Request&, Response*, Reply),
                const std::string& text) {
    return CallAsIs(etcd_, method, FromText<Request>(text));
  }
  // Returns the revision.
  int64_t Put(const std::string& key, const std::string& value, int64_t lease = 0) {
    return Etcd(&EtcdApi::Put, absl::StrCat("key:'", key, "' value:'", value, "' lease:", lease))
        .header()
        .revision();
  }
  // All keys, with further fields of the request.
  std::string All(const std::string& options = "") {
    return PairsText(Etcd(&EtcdApi::Range, R"(key:'\0' range_end:'\0' )" + options).kvs());
  }
  int64_t Grant(int64_t ttl) { return Etcd(&EtcdApi::LeaseGrant, absl::StrCat("TTL:", ttl)).id(); }

  const Members members_{MemberList({{"a", "h:1", PeerId(1)}}, "a"), &store_.engine()};
  EtcdApi etcd_{&members_, &shared_keys_};
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_ETCD_FIXTURE_H_
