#include "flotilla/client/uri.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/env/random.h"

namespace flotilla::client {
namespace {

TEST(UriTest, SetsWhatItNames) {
  const ClientOptions options = *ParseUri(
      "flotilla://a,[::1]:2380/my%20team?timeout=2m&request_timeout=500ms&threads=0&zone=eu%26us&"
      "forwarding=false&transport=unary&api_version=1&tls_ca=/ca.pem");
  EXPECT_THAT(options.pd_addresses, ::testing::ElementsAre("a", "[::1]:2380"));
  EXPECT_EQ(std::tie(options.keyspace, options.zone, options.tls.ca),
            std::tuple("my team", "eu&us", "/ca.pem"));
  EXPECT_EQ(options.timeout, std::chrono::minutes(2));
  EXPECT_EQ(options.request_timeout.count(), 500);
  EXPECT_EQ(std::tie(options.threads, options.forwarding, options.transport, options.api_version),
            std::tuple(0, false, Transport::kUnary, ApiVersion::kV1));
}

TEST(UriTest, TheEnvironmentGivesTheRestAndACredentialReplacesTheOtherKind) {
  const ClientOptions given =
      OptionsFromEnvironment([](const char* name) { return std::string(name + 9); });
  EXPECT_EQ(std::tie(given.token, given.tls.ca, given.tls.cert), std::tuple("TOKEN", "CA", ""));
  const ClientOptions options = *ParseUri("flotilla:?tls_cert=c&tls_key=k", given);
  EXPECT_THAT(options.pd_addresses, ::testing::ElementsAre("PD"));
  EXPECT_EQ(options.keyspace, "DEFAULT");
  EXPECT_EQ(options.token + options.token_file + options.tls.cert, "c");
  EXPECT_EQ(ParseUri("flotilla:?token_file=f", options)->tls.cert, "");
  EXPECT_EQ(ParseUri("flotilla://pd/orders/")->keyspace, "orders");
  EXPECT_EQ(ParseUri("flotilla:/orders", given)->keyspace, "orders");
}

TEST(UriTest, AnErrorNamesThePartButNoValue) {
  for (const auto& [uri, text] : {std::pair("http://a", "scheme"),
                                  {"flotilla://me:secret@a", "user"},
                                  {"flotilla://a/%4", "keyspace"},
                                  {"", "scheme"},
                                  {"flotilla:a", "scheme"},
                                  {"flotilla://a/", "keyspace is empty"},
                                  {"flotilla://a/?timeout=1s", "keyspace is empty"},
                                  {"flotilla:///orders", "host is empty"},
                                  {"flotilla://a?token=secret", "give token_file"},
                                  {"flotilla://a?word=secret", "'word' does not exist"},
                                  {"flotilla://a?timeout=5", "with a unit"},
                                  {"flotilla://a?timeout=-5s", "with a unit"},
                                  {"flotilla://a?threads=4294967296", "0 to 4294967295"},
                                  {"flotilla://a?forwarding", "true or false"}}) {
    const std::string message(ParseUri(uri).status().message());
    EXPECT_THAT(message, ::testing::HasSubstr(text)) << uri;
    EXPECT_THAT(message, ::testing::Not(::testing::HasSubstr("secret")));
  }
}

TEST(UriTest, AnyTextIsAcceptedOrRefused) {
  constexpr const char* kPieces[] = {"%",           "?",  "&", "=",       "/",    ",",      "4",
                                     "99999999999", "ms", "h", "timeout", "zone", "threads"};
  env::Random random(1);
  for (int i = 0; i < 20'000; ++i) {
    std::string uri = "flotilla://";
    while (random.Chance(0.9)) uri += kPieces[random.Uniform(std::size(kPieces))];
    const absl::StatusOr<ClientOptions> options = ParseUri(uri);
    ASSERT_TRUE(options.ok() ? options->timeout.count() >= 0
                             : absl::IsInvalidArgument(options.status()))
        << uri;
  }
}

}  // namespace
}  // namespace flotilla::client
