#include "common/http/compression.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/escaping.h"

namespace flotilla::http {
namespace {

Message WithHeader(const std::string& name, const std::string& value) {
  Message request;
  request.headers = {{name, value}};
  return request;
}

TEST(HttpCompressionTest, AcceptEncodingHasWeightsAndAWildcard) {
  for (const char* value : {"gzip", "br, GZIP", "gzip;q=0.5", "gzip ; Q=0.001", "*", "x-gzip",
                            "identity;q=0, gzip", "*;q=0, gzip"}) {
    EXPECT_TRUE(TakesGzip(WithHeader("accept-encoding", value))) << value;
  }
  for (const char* value : {"", "br", "gzip;q=0", "gzip; q=0.000", "*, gzip;q=0", "*;q=0",
                            "notgzip", "gzip;q=0.5, identity", "gzip;q=high"}) {
    EXPECT_FALSE(TakesGzip(WithHeader("accept-encoding", value))) << value;
  }
  EXPECT_FALSE(TakesGzip({}));
}

TEST(HttpCompressionTest, OneKnownContentEncodingIsSupported) {
  const auto coding = [](const char* value) {
    return CodingOf(WithHeader("content-encoding", value));
  };
  EXPECT_EQ(coding("Identity"), BodyCoding::kIdentity);
  EXPECT_EQ(coding("GZip"), BodyCoding::kCompressed);
  EXPECT_EQ(coding("identity, deflate"), BodyCoding::kCompressed);
  EXPECT_EQ(coding("gzip, gzip"), BodyCoding::kUnsupported);
  EXPECT_EQ(coding("br"), BodyCoding::kUnsupported);
}

TEST(HttpCompressionTest, InflatesBothFormatsAndSeveralMembers) {
  const std::string zlib = absl::HexStringToBytes("789ccb48cdc9c90700062c0215");
  EXPECT_EQ(Inflate(zlib, 5).value(), "hello");
  EXPECT_EQ(
      Inflate(Deflater().Finish("a") + Deflater().Finish() + Deflater().Finish("b"), 2).value(),
      "ab");
}

TEST(HttpCompressionTest, TheOutputIsBounded) {
  const std::string text(100'000, 'x');
  const std::string packed = Deflater().Finish(text);
  EXPECT_EQ(Inflate(packed, text.size()).value(), text);
  EXPECT_TRUE(absl::IsOutOfRange(Inflate(packed, text.size() - 1).status()));
}

TEST(HttpCompressionTest, TruncationDamageAndTrailingBytesAreErrors) {
  std::string packed = Deflater().Finish("some text, some text");
  for (size_t size = 0; size < packed.size(); ++size) {
    EXPECT_TRUE(absl::IsInvalidArgument(Inflate(packed.substr(0, size), 100).status())) << size;
  }
  EXPECT_FALSE(Inflate(packed + "x", 100).ok());
  EXPECT_FALSE(Inflate(packed + "more", 100).ok());
  // The checksum.
  packed[packed.size() - 5] ^= 1;
  EXPECT_FALSE(Inflate(packed, 100).ok());
}

TEST(HttpCompressionTest, EachPieceOfAStreamCanBeReadAtOnce) {
  Deflater deflater;
  Inflater inflater;
  for (const std::string text : {"first", "", "second"}) {
    const std::string piece = deflater.Add(text);
    inflater.Feed(piece);
    EXPECT_EQ(inflater.Read(100).value(), text);
    EXPECT_FALSE(inflater.CheckComplete().ok());
  }
}

}  // namespace
}  // namespace flotilla::http
