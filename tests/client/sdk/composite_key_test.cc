#include "flotilla/client/composite_key.h"

#include <gtest/gtest.h>

#include <cmath>

#include "common/env/random.h"

namespace flotilla::client {
namespace {

using Parts = std::tuple<std::string, int64_t, double, std::string>;

std::string DrawBytes(env::Random& random, std::string_view letters, uint64_t most) {
  std::string text(random.Uniform(most + 1), ' ');
  for (char& byte : text) byte = letters[random.Uniform(letters.size())];
  return text;
}

Parts DrawParts(env::Random& random) {
  constexpr std::string_view kLetters("\0\1\2\x14\xff", 5);
  constexpr int64_t kIntegers[] = {INT64_MIN, -256, -1, 0, 1, 255, INT64_MAX};
  constexpr double kReals[] = {-HUGE_VAL, -1.5, -1e-310, -0.0, 0.0, 1e-310, 2, HUGE_VAL};
  return {DrawBytes(random, kLetters, 2), kIntegers[random.Uniform(std::size(kIntegers))],
          kReals[random.Uniform(std::size(kReals))], DrawBytes(random, kLetters, 3)};
}

TEST(CompositeKeyTest, KeysSortAsTheirPartsAndDecodeToThem) {
  const auto encode = [](const auto&... parts) { return EncodeKey(parts...); };
  env::Random random(1);
  for (int i = 0; i < 20'000; ++i) {
    const Parts a = DrawParts(random), b = DrawParts(random);
    const std::string key = std::apply(encode, a);
    ASSERT_EQ(key < std::apply(encode, b), a < b) << i;
    ASSERT_EQ((*DecodeKey<std::string, int64_t, double, std::string>(key)), a) << i;
    const Range range = RangeOfParts(std::get<0>(b));
    ASSERT_EQ(range.start <= key && key < range.end, std::get<0>(a) == std::get<0>(b)) << i;
  }
}

TEST(CompositeKeyTest, TheFormatIsStableAndTheSameForAllIntegers) {
  EXPECT_EQ(EncodeKey("a", uint8_t{7}), std::string("\2a\0\x14\0\0\0\0\0\0\0\7", 12));
  EXPECT_EQ(EncodeKey(true), EncodeKey(1));
  EXPECT_FALSE(DecodeKey<bool>(EncodeKey(2)).ok());
  EXPECT_EQ(EncodeKey(7), EncodeKey(uint64_t{7}));
  EXPECT_LT(EncodeKey(INT64_MAX), EncodeKey(UINT64_MAX));
}

TEST(CompositeKeyTest, WideIntegersKeepAllBitsAndTheirOrder) {
  const __int128_t big = __int128_t{1} << 64;
  const __int128_t ascending[] = {
      -big * 4, -big,       __int128_t{INT64_MIN} - 1, INT64_MIN, -1, 0, big - 1, big,
      big + 7,  2 * big + 7};
  std::string previous;
  for (const __int128_t number : ascending) {
    const std::string key = EncodeKey(number, "x");
    EXPECT_LT(previous, key);
    EXPECT_TRUE((*DecodeKey<__int128_t, std::string>(key) == std::tuple(number, "x")));
    previous = key;
  }
  const std::string greatest = EncodeKey(~__uint128_t{0});
  EXPECT_EQ(greatest, "\x15" + std::string(16, '\xff'));
  EXPECT_TRUE(std::get<0>(*DecodeKey<__uint128_t>(greatest)) == ~__uint128_t{0});
  EXPECT_FALSE(DecodeKey<__int128_t>(greatest).ok());
  EXPECT_FALSE(DecodeKey<__uint128_t>(EncodeKey(-1)).ok());
  EXPECT_FALSE(DecodeKey<uint64_t>(EncodeKey(big)).ok());
  EXPECT_EQ(EncodeKey(__uint128_t{UINT64_MAX}, __int128_t{-7}), EncodeKey(UINT64_MAX, -7));
  EXPECT_EQ(EncodeKey(-2), "\x13" + std::string(7, '\xff') + "\xfe");
}

template <typename Part>
concept IsAccepted = requires(Part& part) {
  EncodeKey("a", part, 1);
  RangeOfParts(part);
};

TEST(CompositeKeyTest, AnArrayOfCharactersDoesNotEndAtAZero) {
  EXPECT_EQ(EncodeKey("a\0b"), EncodeKey(std::string("a\0b", 3)));
  const char unterminated[] = {'\0', 'a'};
  EXPECT_EQ(EncodeKey(unterminated), EncodeKey(std::string("\0a", 2)));
  const char padded[8] = "ab";
  EXPECT_EQ(EncodeKey(padded, ""), EncodeKey(std::string("ab"), std::string()));
  EXPECT_TRUE(IsAccepted<char*>);
  EXPECT_FALSE(IsAccepted<char[8]>);
}

TEST(CompositeKeyTest, OtherKeysAreRefused) {
  EXPECT_FALSE(DecodeKey<uint8_t>(EncodeKey(256)).ok());
  EXPECT_FALSE(DecodeKey<uint64_t>(EncodeKey(-1)).ok());
  EXPECT_FALSE(DecodeKey<int64_t>(EncodeKey(UINT64_MAX)).ok());
  EXPECT_FALSE(DecodeKey<int>(EncodeKey(1, 2)).ok());
  env::Random random(2);
  for (int i = 0; i < 20'000; ++i) {
    const std::string key = DrawBytes(random, std::string_view("\0\2\xff", 3), 7);
    const auto parts = DecodeKey<std::string, std::string>(key);
    if (!parts.ok()) continue;
    ASSERT_EQ(EncodeKey(std::get<0>(*parts), std::get<1>(*parts)), key);
  }
}

}  // namespace
}  // namespace flotilla::client
