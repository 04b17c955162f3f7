// Plaintext stays on this machine, unless it is asked for.
#include "common/config/security.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/config/option_set.h"

namespace flotilla::config {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class SecurityTest : public ::testing::Test {
 protected:
  // The problem with a file of this text; empty: none.
  static std::string ProblemOf(const std::string& toml) {
    std::string listen = "127.0.0.1:1";
    std::string status_address = "127.0.0.1:2";
    Security security;
    OptionSet options("program", "A program.");
    options.AddAddress(&listen, {"listen", "Address."}, {AddressUse::kListen});
    options.AddAddress(&status_address, {"status-address", "Address."}, {AddressUse::kListen});
    AddSecurity(options, security, {{"listen", &listen}, {"status-address", &status_address}});
    absl::Status status = options.ParseToml(toml, "file");
    if (status.ok()) status = options.Check();
    return std::string(status.message());
  }
};

TEST_F(SecurityTest, WhatOthersCanReachTakesTlsOrAWord) {
  EXPECT_EQ(ProblemOf(""), "");
  EXPECT_EQ(ProblemOf("status-address = ''"), "");
  EXPECT_THAT(ProblemOf("listen = '0.0.0.0:1'"),
              AllOf(HasSubstr("listen: "), HasSubstr("0.0.0.0:1"), HasSubstr("--insecure")));
  EXPECT_THAT(ProblemOf("status-address = '10.0.0.1:1'"), HasSubstr("status-address: "));
  EXPECT_EQ(ProblemOf("listen = '0.0.0.0:1'\ninsecure = true"), "");
  EXPECT_EQ(ProblemOf("listen = '0.0.0.0:1'\n[security]\nca = 'a'\ncert = 'b'\nkey = 'c'"), "");
}

TEST_F(SecurityTest, NamesWithoutTlsGetAWarning) {
  Security security;
  OptionSet options("program", "A program.");
  AddSecurity(options, security, {});
  EXPECT_THAT(options.Warnings(), ::testing::IsEmpty());
  security.admin_names = {"ops"};
  EXPECT_THAT(options.Warnings(),
              ::testing::ElementsAre(HasSubstr("security.admin-names has no effect without TLS")));
  security.cert = "cert.pem";
  EXPECT_THAT(options.Warnings(), ::testing::IsEmpty());
}

TEST_F(SecurityTest, HttpsTakesTls) {
  EXPECT_THAT(
      ProblemOf("listen = 'https://127.0.0.1:1'"),
      AllOf(HasSubstr("listen: https://127.0.0.1:1 asks for TLS"), HasSubstr("security.cert")));
  EXPECT_EQ(ProblemOf("listen = 'http://127.0.0.1:1'"), "");
  EXPECT_EQ(ProblemOf("listen = 'https://h:1'\n[security]\nca = 'a'\ncert = 'b'\nkey = 'c'"), "");
}

TEST_F(SecurityTest, FilesComeTogether) {
  EXPECT_THAT(ProblemOf("[security]\nca = 'a'\ncert = 'b'"), HasSubstr("security.key: is missing"));
  EXPECT_THAT(ProblemOf("[security]\nca = 'a'"), HasSubstr("is missing"));
  EXPECT_THAT(ProblemOf("insecure = true\n[security]\nca = 'a'\ncert = 'b'\nkey = 'c'"),
              HasSubstr("insecure: excludes"));
}

TEST_F(SecurityTest, NamesThatFitNothingAreRefused) {
  EXPECT_EQ(ProblemOf("[security]\nclient-names = ['*.example.com', 'a', '*']"), "");
  EXPECT_THAT(ProblemOf("[security]\nclient-names = ['a*']"), HasSubstr("\"a*\" is not a name"));
  EXPECT_THAT(ProblemOf("[security]\nstore-names = ['']"), HasSubstr("security.store-names"));
}

TEST_F(SecurityTest, Loopback) {
  for (const char* here : {"localhost:1", "127.0.0.1:1", "127.9.9.9:1", "[::1]:1", "[::1%lo]:1"}) {
    EXPECT_TRUE(IsLoopback(here)) << here;
  }
  for (const char* there : {":1", "0.0.0.0:1", "[::]:1", "10.0.0.1:1", "127.0.0.1.example.com:1",
                            "localhost.example.com:1", "[::ffff:10.0.0.1]:1"}) {
    EXPECT_FALSE(IsLoopback(there)) << there;
  }
}

}  // namespace
}  // namespace flotilla::config
