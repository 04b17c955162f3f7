// Two processes with a connection each to the default database.
#ifndef FLOTILLA_TESTS_CLIENT_SQL_SQL_FIXTURE_H_
#define FLOTILLA_TESTS_CLIENT_SQL_SQL_FIXTURE_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "tests/client/sql/sql_world.h"

namespace flotilla::sql::testing {

using ::testing::HasSubstr;
using Loss = TxnFault::Loss;

class SqlFixture : public ::testing::Test {
 protected:
  std::string A(const std::string& sql) { return Query(*a_, sql); }
  std::string B(const std::string& sql) { return Query(*b_, sql); }
  // In a process that knows nothing yet.
  std::string Fresh(const std::string& sql) { return Query(*world_.AddProcess().Connect(), sql); }
  // SQL that adds so many rows of 1,000 bytes to the table t(x).
  static std::string Fill(int rows) {
    return "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < " +
           std::to_string(rows) +
           ") INSERT INTO t SELECT printf('%.1000c', char(65 + i % 26)) FROM n;";
  }

  SqlWorld world_;
  Process& one_ = world_.AddProcess();
  Process& other_ = world_.AddProcess();
  std::unique_ptr<Connection> a_ = one_.Connect();
  std::unique_ptr<Connection> b_ = other_.Connect();
};

}  // namespace flotilla::sql::testing

#endif  // FLOTILLA_TESTS_CLIENT_SQL_SQL_FIXTURE_H_
