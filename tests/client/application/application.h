// One cluster of real processes for all tests of this folder, and a keyspace for each test.
#ifndef FLOTILLA_TESTS_CLIENT_APPLICATION_APPLICATION_H_
#define FLOTILLA_TESTS_CLIENT_APPLICATION_APPLICATION_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/check.h"
#include "common/env/random.h"
#include "flotilla/client/testing/test_cluster.h"

namespace flotilla::client {

MATCHER_P2(Fails, code, text, "") {
  return arg.code() == code && std::string(arg.message()).find(text) != std::string::npos;
}

template <typename T>
T Must(absl::StatusOr<T> result) {
  CHECK_OK(result.status());
  return *std::move(result);
}

class ApplicationTest : public ::testing::Test {
 protected:
  using Code = absl::StatusCode;
  static constexpr TxnOptions kPessimistic = {.mode = TxnMode::kPessimistic};

  static ClientOptions ClusterOptions() {
    static const auto cluster =
        Must(testing::TestCluster::Start({.stores = 4, .programs = FLOTILLA_BIN_DIR}));
    return cluster->options();
  }
  static ClientOptions WithNewKeyspace() {
    ClientOptions options = ClusterOptions();
    options.keyspace = "test-" + std::to_string(env::Random::SystemSeed() >> 20);
    CHECK_OK(Must(Connection::Open(options))->admin().CreateKeyspace(options.keyspace));
    return options;
  }

  const ClientOptions options_ = WithNewKeyspace();
  const std::unique_ptr<Connection> connection_ = Must(Connection::Open(options_));
  RawClient& raw_ = *Must(connection_->Raw());
  TxnClient& transactions_ = *Must(connection_->Transactions());
  const AdminClient admin_ = connection_->admin();
};

}  // namespace flotilla::client

#endif  // FLOTILLA_TESTS_CLIENT_APPLICATION_APPLICATION_H_
