// tests/cluster/users_test.py has tokens that another implementation has signed.
#include "common/jwt/jwt.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

extern "C" {
#include <jose/jose.h>
}

#include <map>
#include <memory>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "common/auth/directory.h"
#include "common/env/random.h"
#include "common/errors/errors.h"
#include "tests/common/auth/users.h"

namespace flotilla::jwt {
namespace {

using ::testing::HasSubstr;
using Json = std::shared_ptr<json_t>;

Json Own(json_t* json) {
  return {json, [](json_t* gone) { json_decref(gone); }};
}

std::string Dump(const Json& json) {
  std::string text(json_dumpb(json.get(), nullptr, 0, JSON_COMPACT), ' ');
  json_dumpb(json.get(), text.data(), text.size(), JSON_COMPACT);
  return text;
}

struct Signer {
  explicit Signer(const char* algorithm) : key(Own(json_pack("{s:s}", "alg", algorithm))) {
    CHECK(jose_jwk_gen(nullptr, key.get()));
  }
  std::string PublicKey() const {
    const Json copy = Own(json_deep_copy(key.get()));
    CHECK(jose_jwk_pub(nullptr, copy.get()));
    return Dump(copy);
  }
  std::string Sign(const std::string& claims) const {
    const std::string payload = absl::WebSafeBase64Escape(claims);
    const Json jws = Own(json_pack("{s:s}", "payload", payload.c_str()));
    CHECK(jose_jws_sig(nullptr, jws.get(), nullptr, key.get()));
    return absl::StrCat(json_string_value(json_object_get(jws.get(), "protected")), ".", payload,
                        ".", json_string_value(json_object_get(jws.get(), "signature")));
  }

  Json key;
};

class JwtTest : public ::testing::Test {
 protected:
  static constexpr char kClaims[] =
      R"({"iss":"https://sso","aud":["x","db"],"sub":"ada","teams":["shop"],"exp":1700000100})";

  JwtTest() {
    CHECK(google::protobuf::TextFormat::ParseFromString(R"(
        head { key_format: FORMAT_V2
               issuers { name: 'sso' url: 'https://sso' audience: 'db'
                         user_claim: 'sub' groups_claim: 'teams' } }
        principals { name: 'ada' grants { right: RIGHT_OWNER } }
        principals { name: 'sso:shop' is_group: true
                     grants { scope { prefix: 'a' } right: RIGHT_READ } })",
                                                        &state_));
    Trust(signer_);
  }
  void Trust(const Signer& signer) {
    state_.mutable_head()->mutable_issuers(0)->set_keys(*SigningKeysIn(signer.PublicKey()));
    users_.Set(state_);
  }
  std::string Refusal(const std::string& token) const {
    return users_.Authenticate(token).status().ToString();
  }

  const Signer signer_{"ES256"};
  env::ManualClock clock_;
  metrics::Registry metrics_;
  auth::v1::State state_;
  auth::Directory users_{&clock_, &metrics_, Read};
};

TEST_F(JwtTest, ATokenHasTheRightsOfItsIssuersNamesUntilItExpires) {
  for (const char* algorithm : {"ES256", "ES384", "RS256", "PS256"}) {
    const Signer signer(algorithm);
    Trust(signer);
    EXPECT_EQ(Refusal(signer.Sign(kClaims)), "OK") << algorithm;
  }
  Trust(signer_);
  const auth::CallerPtr caller = *users_.Authenticate(signer_.Sign(kClaims));
  EXPECT_EQ(caller->name, "sso:ada");
  EXPECT_TRUE(caller->CheckKey(auth::kRead, "a1").ok());
  EXPECT_FALSE(caller->CheckKey(auth::kRead, "b").ok()) << "it is not the user ada";
  EXPECT_TRUE(users_.IsCurrent(*caller));
  clock_.Advance(std::chrono::seconds(100));
  EXPECT_FALSE(users_.IsCurrent(*caller));
  EXPECT_TRUE(
      errors::Is(users_.Authenticate(signer_.Sign(kClaims)).status(), errors::kTokenExpired));
}

TEST_F(JwtTest, WrongClaimsAreRefusedWithTheReason) {
  for (const auto& [change, reason] : std::map<std::pair<std::string, std::string>, std::string>{
           {{"https://sso", "https://other"}, "not in `flotilla issuer list`"},
           {{"\"db\"", "\"dbx\""}, "not for the audience db"},
           {{"\"exp\"", "\"iat\""}, "lacks the claim exp"},
           {{"1700000100", "\"never\""}, "lacks the claim exp"},
           {{"\"ada\"", "7"}, "lacks the claim sub"},
           {{"\"teams\"", "\"sub\""}, "malformed"},
           {{"\"exp\"", "\"nbf\":1700000090,\"exp\""}, "not valid yet"},
           {{"shop", "books"}, "neither the user sso:ada nor a group"}}) {
    EXPECT_THAT(
        Refusal(signer_.Sign(absl::StrReplaceAll(kClaims, {{change.first, change.second}}))),
        HasSubstr(reason));
  }
}

TEST_F(JwtTest, OnlyTheIssuersKeySigns) {
  EXPECT_THAT(Refusal(Signer("ES256").Sign(kClaims)), HasSubstr("not signed with a known key"));
  EXPECT_THAT(Refusal(Signer("HS256").Sign(kClaims)), HasSubstr("not RSA or ECDSA"));
  const std::string payload = absl::WebSafeBase64Escape(kClaims);
  for (const char* header :
       {R"({"alg":"none"})", R"({"alg":"ES256"})", R"({"alg":"RS256"})", "{}"}) {
    EXPECT_NE(Refusal(absl::StrCat(absl::WebSafeBase64Escape(header), ".", payload, ".")), "OK");
  }
  const std::string good = signer_.Sign(kClaims);
  env::Random random(1);
  for (int i = 0; i < 2000; ++i) {
    std::string token = good;
    // The last character has bits that carry nothing.
    token[random.Uniform(token.size() - 1)] = static_cast<char>(random.Uniform(256));
    if (random.Chance(0.1)) token.resize(random.Uniform(token.size()));
    ASSERT_EQ(users_.Authenticate(token).ok(), token == good) << absl::CHexEscape(token);
  }
}

TEST_F(JwtTest, ARevocationHoldsForEverySignatureOfTheToken) {
  const std::string token = signer_.Sign(kClaims);
  state_.add_revoked()->set_serial(auth::DigestOf(token));
  users_.Set(state_);
  const std::string again = signer_.Sign(kClaims);
  ASSERT_NE(again, token);
  EXPECT_THAT(Refusal(again), HasSubstr("was revoked"));
  EXPECT_EQ(ExpiryOf(token), 1'700'000'100);
}

TEST_F(JwtTest, RefusalsAreCountedForTheAuditLog) {
  for (int i = 0; i < 3; ++i) Refusal("guess");
  EXPECT_EQ(users_.TakeRefusals().at(0).subject(), "3 requests");
  Refusal("guess");
  EXPECT_THAT(users_.TakeRefusals(), ::testing::IsEmpty());
  clock_.Advance(env::LogWindow::kLength);
  EXPECT_EQ(users_.TakeRefusals().at(0).subject(), "1 request");
}

TEST_F(JwtTest, ASetMustHoldPublicKeysForSignatures) {
  for (const auto& [keys, reason] : std::map<std::string, std::string>{
           {Dump(signer_.key), "secret key"},
           {Dump(Signer("HS256").key), "secret key"},
           {"<html>", "no JWK set"},
           {R"({"keys":[1,{"kty":"OKP"},{"kty":"EC"},{"kty":"RSA","n":"AQAB","e":"AQAB"}]})",
            "no key for"}}) {
    EXPECT_THAT(SigningKeysIn(keys).status().ToString(), HasSubstr(reason)) << keys;
  }
}

TEST_F(JwtTest, AnUnverifiedAddressNamesNoUser) {
  const auto accepts = [this](const char* claim, const std::string& more) {
    state_.mutable_head()->mutable_issuers(0)->set_user_claim(claim);
    const std::string names = R"({"email":"a@b","upn":"A@b",)";
    return Read(signer_.Sign(absl::StrReplaceAll(kClaims, {{"{", names + more}})), state_.head())
        .ok();
  };
  EXPECT_TRUE(accepts("email", ""));
  for (const std::string mark : {"true", "\"true\"", "false", "\"false\"", "0", "null"}) {
    const std::string more = "\"email_verified\":" + mark + ",";
    const bool is_verified = mark == "true" || mark == "\"true\"";
    EXPECT_EQ(accepts("email", more), is_verified) << mark;
    EXPECT_EQ(accepts("upn", more), is_verified) << mark;
    EXPECT_EQ(accepts("in.email", "\"in\":{" + more + R"("email":"c@d"},)"), is_verified) << mark;
    EXPECT_TRUE(accepts("sub", more));
  }
}

TEST_F(JwtTest, DotsLeadIntoClaimsOrArePartOfTheirNames) {
  state_.mutable_head()->mutable_issuers(0)->set_groups_claim("a.b.c");
  for (const char* start : {R"({"a":{"b":{"c":["x"]}},)", R"({"a":1,"a.b":{"c":"x"},)",
                            R"({"a.b.c":["x"],"a":{"b.c":["y"]},)"}) {
    const auto claims =
        Read(signer_.Sign(absl::StrReplaceAll(kClaims, {{"{", start}})), state_.head());
    ASSERT_TRUE(claims.ok()) << claims.status();
    EXPECT_THAT(claims->groups, ::testing::ElementsAre("sso:x")) << start;
  }
}

TEST_F(JwtTest, AnUnknownKeyIsAskedForBeforeItIsRefused) {
  state_.mutable_head()->mutable_issuers(0)->mutable_source();
  users_.Set(state_);
  const std::string token = Signer("ES256").Sign(kClaims);
  EXPECT_TRUE(absl::IsUnavailable(users_.Authenticate(token).status()));
  EXPECT_TRUE(users_.TakeWantsKeys());
  EXPECT_THAT(users_.TakeRefusals(), ::testing::IsEmpty());
  clock_.Advance(std::chrono::seconds(5));
  EXPECT_TRUE(absl::IsPermissionDenied(users_.Authenticate(token).status()));
  EXPECT_FALSE(users_.TakeWantsKeys());
}

TEST_F(JwtTest, MadeUpKeysDoNotKeepANewOneFromBeingFetched) {
  const auth::JwtReader knows_no_key = [](std::string_view token, const auth::v1::Head&) {
    return absl::StatusOr<auth::Claims>(absl::UnavailableError(std::string(token)));
  };
  metrics::Registry metrics;
  auth::Directory users(&clock_, &metrics, knows_no_key);
  users.Set(state_);
  for (int key = 0; key < 200; ++key) {
    EXPECT_FALSE(users.Authenticate(std::to_string(key) + "..").ok());
    EXPECT_TRUE(users.TakeWantsKeys()) << key;
  }
}

}  // namespace
}  // namespace flotilla::jwt
