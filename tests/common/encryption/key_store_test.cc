#include "common/encryption/key_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/check.h"
#include "common/config/option_set.h"
#include "tests/memory/memory_file_system.h"

namespace flotilla::encryption {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

std::string KeyLine(char digit) { return std::string(64, digit) + "\n"; }

class KeyStoreTest : public ::testing::Test {
 protected:
  KeyStoreTest() {
    CHECK_OK(disk_.CreateDir("etc"));
    CHECK_OK(disk_.CreateDir("d"));
    options_.key_file = "etc/key";
    SetKeyFile(KeyLine('a'));
  }
  void SetKeyFile(const std::string& text) {
    CHECK_OK(env::WriteFileAtomically(disk_, "etc/key", text));
  }
  absl::StatusOr<std::unique_ptr<KeyStore>> Open() { return KeyStore::Open(options_, &disk_, "d"); }
  void WriteSecret() {
    const auto keys = Open().value();
    CHECK_OK(keys->MaybeBegin(0));
    CHECK_OK(disk_.CreateDir("d/data"));
    CHECK_OK(env::WriteFileAtomically(keys->files(), "d/data/MANIFEST-1", "secret"));
  }
  std::string Secret() {
    return env::ReadFile(Open().value()->files(), "d/data/MANIFEST-1", 100).value();
  }
  std::string Keys() { return env::ReadFile(disk_, "d/KEYS", UINT64_MAX).value(); }

  env::MemoryFileSystem disk_;
  config::Encryption options_;
};

TEST_F(KeyStoreTest, AWrongOrMissingKeyIsRefusedAndIsNoDamage) {
  WriteSecret();
  const std::string before = Keys();
  const auto expect_refusal = [this](const char* words) {
    const absl::Status status = Open().status();
    EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
    EXPECT_THAT(status.ToString(), AllOf(HasSubstr(words), Not(HasSubstr("bbbbbb"))));
  };
  SetKeyFile(KeyLine('b'));
  expect_refusal("add the right one");
  SetKeyFile(KeyLine('b').substr(3));
  expect_refusal("a key has 32 bytes");
  options_.key_file = "";
  expect_refusal("give it with --encryption.key-file");
  EXPECT_EQ(Keys(), before);
  CHECK_OK(disk_.Remove("d/KEYS"));
  expect_refusal("KEYS of the data directory is missing");
  options_.key_file = "etc/key";
  SetKeyFile(KeyLine('a'));
  expect_refusal("KEYS of the data directory is missing");
}

TEST_F(KeyStoreTest, ASourceThatIsNotReadyIsNoRefusal) {
  WriteSecret();
  const std::string before = Keys();
  SetKeyFile("\n");
  EXPECT_TRUE(absl::IsUnavailable(Open().status()));
  options_.key_file = "etc/none";
  EXPECT_THAT(Open().status().ToString(), AllOf(HasSubstr("UNAVAILABLE"), HasSubstr("etc/none")));
  options_.key_file = "";
  for (const char* command : {"false | cat", "echo null"}) {
    options_.key_command = command;
    EXPECT_TRUE(absl::IsUnavailable(Open().status())) << command;
  }
  EXPECT_EQ(Keys(), before);
}

TEST_F(KeyStoreTest, DamageToKeysIsNoWrongKey) {
  WriteSecret();
  const std::string intact = Keys();
  for (size_t at = 0; at < intact.size(); ++at) {
    CHECK_OK(env::WriteFileAtomically(disk_, "d/KEYS", intact));
    disk_.Corrupt("d/KEYS", at);
    EXPECT_TRUE(absl::IsDataLoss(Open().status())) << at;
  }
}

TEST_F(KeyStoreTest, ANewMasterKeyIsTakenAtAStartOrOnRequest) {
  WriteSecret();
  SetKeyFile(KeyLine('b') + KeyLine('a'));
  const auto keys = Open().value();
  SetKeyFile(KeyLine('b'));
  EXPECT_EQ(Secret(), "secret");
  SetKeyFile(KeyLine('c'));
  CHECK_OK(keys->Reload());
  EXPECT_EQ(Secret(), "secret");
}

TEST_F(KeyStoreTest, ACommandTakesOverFromAFile) {
  WriteSecret();
  options_.key_command = "echo " + KeyLine('b');
  options_.use = "command";
  CHECK_OK(Open().status());
  options_.key_file = "";
  EXPECT_EQ(Secret(), "secret");
  const std::string command = options_.key_command;
  // An agent keeps the pipe open for as long as this process lives.
  options_.key_command += "tail --pid " + std::to_string(getpid()) + " -f /dev/null 2>/dev/null &";
  EXPECT_EQ(Secret(), "secret");
  options_.key_command = command + "exit 3";
  EXPECT_THAT(Open().status().ToString(),
              AllOf(HasSubstr("UNAVAILABLE"), HasSubstr("exit code 3"), Not(HasSubstr("bbb"))));
  options_.key_command = "yes";
  EXPECT_THAT(Open().status().ToString(), HasSubstr("prints more than"));
}

// The disk fills up at each byte of each step, and then loses power.
TEST_F(KeyStoreTest, EveryFileStaysReadableWhereverARotationStops) {
  WriteSecret();
  env::Random random(1);
  std::vector<std::string> written;
  for (int round = 0; round < 400; ++round) {
    SCOPED_TRACE(round);
    SetKeyFile(KeyLine('a') + KeyLine('b'));
    auto keys = Open().value();
    for (const std::string& path : written)
      ASSERT_EQ(env::ReadFile(keys->files(), path, 100).value(), path);
    SetKeyFile(KeyLine('b'));
    disk_.SetCapacity(disk_.TotalBytes() + random.Uniform(2 * Keys().size() + 100));
    (round % 2 == 0 ? keys->Rotate(round) : keys->Reload()).IgnoreError();
    disk_.SetCapacity(UINT64_MAX);
    if (round % 10 == 0) {
      const std::string& path = written.emplace_back("d/data/" + std::to_string(round));
      CHECK_OK(env::WriteFileAtomically(keys->files(), path, path));
    }
    keys.reset();
    disk_.CrashTorn(random.Fork(std::to_string(round)));
  }
}

absl::Status CheckOptions(const std::string& toml, std::string* json = nullptr) {
  config::Encryption encryption;
  config::OptionSet options("server", "");
  config::AddEncryption(options, encryption);
  CHECK_OK(options.ParseToml("[encryption]\n" + toml, "test"));
  if (json != nullptr) *json = options.ToJson();
  return options.Check();
}

TEST(EncryptionOptionsTest, ThoseThatWouldShowAKeyOrHaveNoEffectAreRefused) {
  const std::string key(64, 'a');
  for (const auto& [toml, words] : std::vector<std::pair<std::string, std::string>>{
           {"key-file = '" + key + "'", "and not the key"},
           {"key-file = 'a'\nkey-command = 'b'", "name the one to use"},
           {"key-file = 'a'\nuse = 'vault'", "vault-key is missing"},
           {"vault-token-file = 'a'", "vault-key: is missing"},
           {"vault-key = 'https://vault.test/transit/a'", "write it as"},
           {"vault-key = 'http://vault.test:8200/v1/transit/keys/a'", "in plaintext"}}) {
    EXPECT_THAT(CheckOptions(toml).ToString(), AllOf(HasSubstr(words), Not(HasSubstr(key))));
  }
  std::string json;
  EXPECT_TRUE(CheckOptions("key-command = 'echo " + key + "'", &json).ok());
  EXPECT_THAT(json, AllOf(HasSubstr("(hidden)"), Not(HasSubstr(key))));
}

}  // namespace
}  // namespace flotilla::encryption
