#include "common/rpc/parsing_cost.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "common/env/random.h"
#include "tikv/kvrpcpb.pb.h"

namespace flotilla::rpc {
namespace {

using Batch = kvrpcpb::RawBatchPutRequest;

std::string Repeated(const std::string& part, size_t times) {
  std::string all;
  for (size_t i = 0; i < times; ++i) all += part;
  return all;
}

size_t CostOf(const std::string& wire) {
  return ParsingCost(wire, *Batch::descriptor(), SIZE_MAX).value();
}

TEST(ParsingCostTest, CoversWhatTheParserAllocates) {
  const std::string parts[] = {
      {"\x12\x00", 2},                  // An empty pair.
      {"\x12\x06\x12\x01k\x1a\x01v"},   // A pair of one byte each.
      {"\x12\x04\x0a\x02\x0a\x00", 6},  // A pair with an error that holds a lock.
      {"\x30\x01"},                     // A TTL that is not packed.
      {"\x32\x04\x01\x01\x01\x01"},     // Packed TTLs.
      {"\x78\x01"},                     // An unknown number.
      {"\x7a\x00", 2},                  // An unknown string.
      {"\x7b\x78\x01\x7c"},             // An unknown group.
      {"\x10\x01"},                     // A number in the place of a pair.
  };
  for (const std::string& part : parts) {
    const std::string wire = Repeated(part, 20'000);
    Batch parsed;
    ASSERT_TRUE(parsed.ParseFromString(wire)) << ::testing::PrintToString(part);
    EXPECT_GE(wire.size() + CostOf(wire), parsed.SpaceUsedLong()) << ::testing::PrintToString(part);
    EXPECT_LE(CostOf(wire), 5 * parsed.SpaceUsedLong()) << ::testing::PrintToString(part);
  }
}

TEST(ParsingCostTest, LargeValuesCostLittle) {
  Batch batch;
  batch.add_pairs()->set_value(std::string(8 << 20, 'v'));
  EXPECT_LT(CostOf(batch.SerializeAsString()), 1000u);
}

TEST(ParsingCostTest, TheRefusalNamesTheMessageAndTheLimit) {
  const auto cost = ParsingCost(Repeated({"\x12\x00", 2}, 100'000), *Batch::descriptor(), 2 << 20);
  EXPECT_TRUE(absl::IsResourceExhausted(cost.status()));
  EXPECT_THAT(std::string(cost.status().message()),
              ::testing::ContainsRegex("RawBatchPutRequest.*2 MiB"));
}

TEST(ParsingCostTest, DamagedInputEndsTheCount) {
  env::Random random(52);
  const std::string intact = Repeated("\x12\x06\x12\x01k\x1a\x01v", 3000);
  for (int i = 0; i < 2000; ++i) {
    std::string wire = intact;
    for (int flips = 0; flips < 4; ++flips) {
      wire[random.Uniform(100)] = static_cast<char>(random.Uniform(256));
    }
    Batch parsed;
    const size_t cost = CostOf(wire);
    if (parsed.ParseFromString(wire)) {
      EXPECT_GE(2 * wire.size() + cost + 1000, parsed.SpaceUsedLong()) << "round " << i;
    }
  }
}

}  // namespace
}  // namespace flotilla::rpc
