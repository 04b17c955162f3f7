// The files that tell who a process is: what is taken of them, what is refused, and when.
#include "common/tls/identity.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/metrics/registry.h"
#include "tests/common/tls/log_lines.h"
#include "tests/common/tls/pki.h"

namespace flotilla::tls {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class IdentityTest : public ::testing::Test {
 protected:
  std::string ProblemOf(const Files& files) {
    const Identity identity(files, &registry_, nullptr, [&](env::Duration d) { paused_ += d; });
    EXPECT_EQ(identity.Current(), nullptr);
    return std::string(identity.status().message());
  }

  env::Duration paused_{};
  LogLines log_;
  const Pki pki_{"identity"};
  metrics::Registry registry_;
};

TEST_F(IdentityTest, HoldsWhatIsInTheFiles) {
  const KeyPair pair = pki_.Make("a store");
  const Identity identity(pki_.Save("store", pair), &registry_);
  ASSERT_TRUE(identity.status().ok()) << identity.status();
  EXPECT_EQ(identity.Current()->ca, pki_.authority().pair().cert);
  EXPECT_EQ(identity.Current()->cert, pair.cert);
  EXPECT_EQ(identity.Current()->key, pair.key);
  EXPECT_THAT(registry_.ToText(), HasSubstr("flotilla_tls_certificate_expiry_timestamp_seconds 1"));
}

TEST_F(IdentityTest, AByteOrderMarkDoesNotHideTheCertificate) {
  const KeyPair pair = pki_.Make("a store");
  Files files = pki_.Save("store", pair);
  files.cert = pki_.Path("marked.pem");
  pki_.Write("marked.pem", "\xef\xbb\xbf" + pair.cert);
  const Identity identity(files, &registry_);
  ASSERT_TRUE(identity.status().ok()) << identity.status();
  EXPECT_EQ(identity.Current()->cert, pair.cert);
}

TEST_F(IdentityTest, WhatIsWrongWithAFileIsToldByItsName) {
  const Files good = pki_.Issue("good");
  Files files = good;
  files.cert = pki_.Path("none.pem");
  EXPECT_THAT(ProblemOf(files), HasSubstr("none.pem"));

  files = good;
  files.key = pki_.Issue("other").key;
  EXPECT_THAT(ProblemOf(files), AllOf(HasSubstr("other-key.pem"), HasSubstr("is not the key of")));

  files = good;
  files.key = good.cert;
  EXPECT_THAT(ProblemOf(files), AllOf(HasSubstr("good.pem"), HasSubstr("no private key")));

  files = good;
  files.ca = good.key;
  EXPECT_THAT(ProblemOf(files), AllOf(HasSubstr("good-key.pem"), HasSubstr("no certificate")));

  const std::string ca = pki_.authority().pair().cert;
  files.ca = pki_.Path("half.pem");
  pki_.Write("half.pem", ca + ca.substr(0, ca.size() / 2));
  EXPECT_THAT(ProblemOf(files), AllOf(HasSubstr("half.pem"), HasSubstr("truncated")));

  const auto early = pki_.authority().Issue("early", {}, pki_.Hours(1, 2));
  EXPECT_THAT(ProblemOf(pki_.Save("early", *early)),
              AllOf(HasSubstr("early.pem"), HasSubstr("not valid yet")));
  const auto old = pki_.authority().Issue("old", {}, pki_.Hours(-2, -1));
  EXPECT_THAT(ProblemOf(pki_.Save("old", *old)), AllOf(HasSubstr("old.pem"), HasSubstr("expired")));

  files = good;
  files.key.clear();
  EXPECT_THAT(ProblemOf(files), HasSubstr("one is missing"));
}

TEST_F(IdentityTest, ARenewalIsTakenOnceItIsWhole) {
  const KeyPair first = pki_.Make("a store");
  const Identity identity(pki_.Save("store", first), &registry_);
  const KeyPair second = pki_.Make("a store");
  pki_.Write("store-key.pem", second.key);
  // It is told in the log at the second look, and only then.
  ASSERT_TRUE(AwaitRenewal([&] { return log_.Count("is not the key of") > 0; }));
  EXPECT_EQ(identity.Current()->key, first.key);
  EXPECT_TRUE(identity.status().ok());
  pki_.Write("store.pem", second.cert);
  ASSERT_TRUE(AwaitRenewal([&] { return identity.Current()->cert == second.cert; }));
  EXPECT_EQ(identity.Current()->key, second.key);
  EXPECT_EQ(log_.Count("is not the key of"), 1);
}

TEST_F(IdentityTest, AStartInTheMiddleOfARenewalWaitsForTheOtherFile) {
  const Files files = pki_.Issue("store");
  const KeyPair renewed = pki_.Make("a store");
  pki_.Write("store-key.pem", renewed.key);
  int pauses = 0;
  const Identity identity(files, &registry_, nullptr, [&](env::Duration) {
    if (++pauses == 3) pki_.Write("store.pem", renewed.cert);
  });
  ASSERT_TRUE(identity.status().ok()) << identity.status();
  EXPECT_EQ(identity.Current()->cert, renewed.cert);
  EXPECT_EQ(pauses, 3);
}

TEST_F(IdentityTest, OnlyAMismatchDelaysTheErrorAndForASecond) {
  Files files = pki_.Issue("store");
  files.key = pki_.Path("none.pem");
  ProblemOf(files);
  EXPECT_EQ(paused_, env::Duration::zero());
  files.key = pki_.Issue("other").key;
  ProblemOf(files);
  EXPECT_EQ(paused_, std::chrono::seconds(1));
}

TEST_F(IdentityTest, FilesThatComeLaterAreTaken) {
  const KeyPair pair = pki_.Make("a client");
  const Identity identity({pki_.Path("ca.pem"), pki_.Path("late.pem"), pki_.Path("late-key.pem")},
                          &registry_);
  EXPECT_FALSE(identity.status().ok());
  pki_.Save("late", pair);
  EXPECT_TRUE(AwaitRenewal([&] { return identity.status().ok(); }));
}

}  // namespace
}  // namespace flotilla::tls
