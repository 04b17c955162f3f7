// A directory whose state is written as text, and the callers that it makes.
#ifndef FLOTILLA_TESTS_COMMON_AUTH_USERS_H_
#define FLOTILLA_TESTS_COMMON_AUTH_USERS_H_

#include <google/protobuf/text_format.h>

#include <string>
#include <utility>
#include <vector>

#include "common/auth/directory.h"
#include "common/base/check.h"

namespace flotilla::auth {

struct TestUsers {
  void Set(const std::string& text) {
    v1::State state;
    CHECK(google::protobuf::TextFormat::ParseFromString(text, &state)) << text;
    directory.Set(std::move(state));
  }
  // The holder of a certificate with these names.
  CallerPtr Named(const std::vector<std::string>& names, std::string serial = "1") const {
    return Identify(&directory, {names, std::move(serial), policy.RolesOf(names)});
  }

  env::ManualClock clock;
  metrics::Registry metrics;
  const tls::AccessPolicy policy{config::Security(), tls::Role::kPd};
  Directory directory{&clock, &metrics};
};

}  // namespace flotilla::auth

#endif  // FLOTILLA_TESTS_COMMON_AUTH_USERS_H_
