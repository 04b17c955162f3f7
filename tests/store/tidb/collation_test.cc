// The keys and checksums here are what TiDB returns for WEIGHT_STRING.
#include "store/tidb/value/collation.h"

#include <gtest/gtest.h>
#include <zlib.h>

#include <algorithm>

#include "absl/strings/escaping.h"
#include "common/env/random.h"
#include "store/tidb/value/charset.h"

namespace flotilla::store::tidb {
namespace {

constexpr int kIds[] = {-63,  -309, -46,  -83, -65, -47, -45, -33,
                        -224, -192, -255, -87, -28, 45,  46};

std::string KeyOf(int id, std::string_view text) {
  std::string key;
  Collation::Find(id)->AppendKey(text, key);
  return key;
}

int Order(int id, std::string_view a, std::string_view b) {
  return std::clamp(Collation::Find(id)->Compare(a, b), -1, 1);
}

uint64_t Crc(std::string_view bytes) {
  return crc32(0, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size());
}

TEST(CollationTest, FindsKnownIdsAndComparesBytesForPositiveOnes) {
  EXPECT_EQ(Collation::Find(-8), nullptr);
  EXPECT_EQ(Collation::Find(-2048), nullptr);
  EXPECT_EQ(Collation::Find(INT32_MIN), nullptr);
  for (const int id : {-63, -309, 63, 45, 46, 87, 2048}) {
    EXPECT_TRUE(Collation::Find(id)->is_identity()) << id;
    EXPECT_EQ(Collation::Find(id)->is_binary(), id == 63 || id == -63) << id;
    EXPECT_EQ(Collation::Find(id)->is_case_insensitive(), id == 45) << id;
    EXPECT_EQ(Order(id, "a", "a "), -1) << id;
  }
}

// Indexes restore a count of spaces for exactly these, of which -47 is latin1_bin.
TEST(CollationTest, OnlyTheOldBinCollationsArePaddedBytes) {
  for (const int id : kIds) {
    EXPECT_EQ(Collation::Find(id)->is_padded_bytes(),
              id == -46 || id == -83 || id == -65 || id == -47)
        << id;
  }
  EXPECT_EQ(KeyOf(-47, " \xe9\t  "), " \xe9\t");
}

TEST(CollationTest, KeysOfValidAndInvalidStrings) {
  const std::string_view texts[] = {"aß😀中 ", "\xc1\x81", "\xe4zb", "\xff\xff\xff\xffz",
                                    "\xed\xa0\x80"};
  const std::pair<int, std::vector<std::string>> cases[] = {
      {-45, {"00410053fffd4e2d", "0041", "4ea2", "fffd005a", "d800"}},
      {-224, {"0e330fea0feafffdfb40ce2d", "0e33", "fb40cea2", "fffd106a", "fbc1d800"}},
      {-255, {"1c471e711e7115fbfb40ce2d0209", "1c47", "fb40cea2", "fbffffff1f21", ""}},
      {-87, {"613f3fd6d0", "3f", "3f", "3f7a", "3f"}},
      {-28, {"413f3fd321", "41", "a2bf", "3f5a", "3f"}},
  };
  for (const auto& [id, keys] : cases) {
    for (size_t i = 0; i < keys.size(); ++i) {
      EXPECT_EQ(absl::BytesToHexString(KeyOf(id, texts[i])), keys[i]) << id << " " << i;
    }
  }
  EXPECT_EQ(KeyOf(-45, "a\xe4"), KeyOf(-45, "a\xe4\x80\x80"));
}

TEST(CollationTest, EveryCharacterHasTheWeightsOfTidb) {
  std::string all;
  for (char32_t c = 0; c <= 0x10FFFF; ++c) {
    // TiDB fails at U+2CEA1, the first character after its table.
    if ((c < 0xD800 || c > 0xDFFF) && c != 0x2CEA1) AppendCharacter(c, all);
  }
  EXPECT_EQ(Crc(KeyOf(-45, all)), 0x1caa4eb8U);
  EXPECT_EQ(Crc(KeyOf(-224, all)), 0x5f5df403U);
  EXPECT_EQ(Crc(KeyOf(-255, all)), 0x7e0d4af1U);
  EXPECT_EQ(Crc(KeyOf(-87, all)), 0x55eaa711U);
  EXPECT_EQ(Crc(KeyOf(-28, all)), 0x1600a63aU);
}

TEST(CollationTest, EveryGbkCodeHasTheCharacterOfTidb) {
  std::string all;
  for (int code = 0x80; code <= 0xFFFF; ++code) {
    if (const auto character = Gbk::Get()->Decode(code)) AppendCharacter(*character, all);
  }
  EXPECT_EQ(Crc(all), 0x3390d4ceU);
}

TEST(CollationTest, UcaComparesConcatenatedWeights) {
  for (const int id : {-224, -192, -255}) {
    EXPECT_EQ(Order(id, "ßa", "ssA"), 0) << id;
    EXPECT_EQ(Order(id, "sß", "ßs"), 0) << id;
    EXPECT_EQ(Order(id, "ßz", "st"), -1) << id;
    EXPECT_EQ(Order(id, "e\u0301\x01", "E"), 0) << id;
    EXPECT_EQ(Order(id, "a ", "a"), id == -255 ? 1 : 0) << id;
  }
  EXPECT_EQ(Order(-45, "ß", "s"), 0);
  EXPECT_EQ(Order(-45, "a\t", "a "), 1);
}

TEST(CollationTest, CompareAgreesWithTheOrderOfKeys) {
  constexpr uint64_t kSeed = 37;
  const std::string_view pieces[] = {"a", "A",      "s",    "ß",    " ",    "\t",
                                     "é", "\u0301", "中",   "啊",   "㍿",   "😀",
                                     "?", "€",      "\xff", "\xe4", "\x80", {"\0", 1}};
  env::Random random(kSeed);
  const auto draw = [&] {
    std::string text;
    for (uint64_t i = random.Uniform(4); i > 0; --i) {
      if (random.Chance(0.1)) AppendCharacter(random.Uniform(0x11000), text);
      text += pieces[random.Uniform(std::size(pieces))];
    }
    return text;
  };
  for (int round = 0; round < 3000; ++round) {
    const std::string prefix = draw();
    const std::string a = prefix + draw();
    const std::string b = prefix + draw();
    for (const int id : kIds) {
      ASSERT_EQ(Order(id, a, b), std::clamp(KeyOf(id, a).compare(KeyOf(id, b)), -1, 1))
          << "seed " << kSeed << ", " << id << ": " << absl::CEscape(a) << ", " << absl::CEscape(b);
    }
  }
}

}  // namespace
}  // namespace flotilla::store::tidb
