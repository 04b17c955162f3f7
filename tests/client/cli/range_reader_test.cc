// Several scans at a time: the order of what comes out, and how much waits inside.
#include "client/toolkit/range_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/fmt/fmt.h>

#include <map>
#include <utility>

#include "common/base/check.h"

namespace flotilla::cli {
namespace {

using client::Range;
using client::ScanOptions;

// A client that serves scans only. The first `together` are answered when all of them are under
// way, the last one first; further ones at once.
class ScanOnlyClient final : public client::DataSetClient {
 public:
  using Pairs = client::TimedPairs;
  using Callback = client::RawClient::Callback<Pairs>;

  explicit ScanOnlyClient(size_t together) : together_(together) {}

  void ScanTimedAsync(Range range, ScanOptions options, Callback callback) override {
    if (answered_ >= together_) return Answer({range, options, std::move(callback)});
    held_.push_back({range, options, std::move(callback)});
    if (held_.size() < together_) return;
    for (auto it = held_.rbegin(); it != held_.rend(); ++it) Answer(std::move(*it));
    held_.clear();
  }

  std::map<std::string, std::string> data;
  // The scan from this key on fails.
  std::string broken_from = "~";

  void BatchPutTimedAsync(Pairs, client::WriteOptions, client::RawClient::StatusCallback) override {
    Refuse();
  }
  void SumAsync(Range, client::CallOptions,
                client::RawClient::Callback<client::RangeSums>) override {
    Refuse();
  }
  client::RangeSums SumOf(std::string_view, std::string_view) const override { return {}; }

 private:
  struct Held {
    Range range;
    ScanOptions options;
    Callback callback;
  };

  static void Refuse() { CHECK(false) << "only scans are expected"; }

  void Answer(Held scan) {
    ++answered_;
    if (scan.range.start >= broken_from) {
      return std::move(scan.callback)(absl::UnavailableError("broken"));
    }
    Pairs pairs;
    for (auto it = data.lower_bound(scan.range.start);
         it != data.end() && (scan.range.end.empty() || it->first < scan.range.end) &&
         pairs.size() < scan.options.limit;
         ++it) {
      pairs.push_back({it->first, it->second});
    }
    std::move(scan.callback)(std::move(pairs));
  }

  const size_t together_;
  size_t answered_ = 0;
  std::vector<Held> held_;
};

// `regions` ranges of 100 keys each.
class RangeReaderTest : public ::testing::Test {
 protected:
  void Fill(ScanOnlyClient& client, int regions, size_t value_bytes) {
    for (int i = 0; i < regions * 100; ++i) {
      client.data[fmt::format("{:06}", i)] = std::string(value_bytes, 'v');
    }
    for (int i = 0; i < regions; ++i) {
      parts_.push_back({i == 0 ? "" : fmt::format("{:06}", i * 100),
                        i + 1 == regions ? "" : fmt::format("{:06}", i * 100 + 100)});
    }
  }
  static std::map<std::string, std::string> ReadAll(toolkit::RangeReader& reader, bool in_order) {
    std::map<std::string, std::string> read;
    while (true) {
      const auto pairs = reader.NextPage();
      EXPECT_TRUE(pairs.ok()) << pairs.status();
      if (!pairs.ok() || pairs->empty()) return read;
      for (const client::TimedPair& pair : *pairs) {
        if (in_order && !read.empty()) {
          EXPECT_GT(pair.key, read.rbegin()->first);
        }
        EXPECT_TRUE(read.emplace(pair.key, pair.value).second) << pair.key << " came twice";
      }
    }
  }

  std::vector<Range> parts_;
};

TEST_F(RangeReaderTest, PartsAreReadTogetherAndComeInOrder) {
  ScanOnlyClient client(/*together=*/8);
  Fill(client, 20, 10);
  toolkit::RangeReader reader(&client, parts_, {.scans = 8});
  EXPECT_EQ(ReadAll(reader, /*in_order=*/true), client.data);
}

TEST_F(RangeReaderTest, WhereTheOrderDoesNotMatterAllComesToo) {
  ScanOnlyClient client(/*together=*/4);
  Fill(client, 20, 10);
  toolkit::RangeReader reader(&client, parts_,
                              {.order = toolkit::RangeReader::Order::kAny, .scans = 4});
  EXPECT_EQ(ReadAll(reader, /*in_order=*/false), client.data);
}

TEST_F(RangeReaderTest, WhatWaitsIsBounded) {
  constexpr size_t kBuffer = 4 << 20;
  for (const toolkit::RangeReader::Order order :
       {toolkit::RangeReader::Order::kByKey, toolkit::RangeReader::Order::kAny}) {
    ScanOnlyClient client(/*together=*/1);
    parts_.clear();
    Fill(client, 20, 20'000);  // 40 MB.
    toolkit::RangeReader reader(&client, parts_,
                                {.order = order, .scans = 8, .buffer_bytes = kBuffer});
    EXPECT_EQ(ReadAll(reader, order == toolkit::RangeReader::Order::kByKey), client.data);
    EXPECT_LE(reader.peak_bytes(), kBuffer);
    EXPECT_GT(reader.peak_bytes(), kBuffer / 4);
  }
}

TEST_F(RangeReaderTest, ATinyBufferIsNoDeadlock) {
  ScanOnlyClient client(/*together=*/1);
  Fill(client, 5, 1000);
  toolkit::RangeReader reader(&client, parts_, {.scans = 8, .buffer_bytes = 1});
  EXPECT_EQ(ReadAll(reader, /*in_order=*/true), client.data);
}

TEST_F(RangeReaderTest, AnErrorEndsIt) {
  ScanOnlyClient client(/*together=*/1);
  Fill(client, 5, 10);
  client.broken_from = "000200";
  toolkit::RangeReader reader(&client, parts_, {});
  absl::StatusOr<client::TimedPairs> pairs = reader.NextPage();
  while (pairs.ok() && !pairs->empty()) pairs = reader.NextPage();
  EXPECT_TRUE(absl::IsUnavailable(pairs.status())) << pairs.status();
  EXPECT_TRUE(absl::IsUnavailable(reader.NextPage().status()));
}

TEST_F(RangeReaderTest, NoPartsAreTheEnd) {
  ScanOnlyClient client(/*together=*/1);
  toolkit::RangeReader reader(&client, {}, {});
  EXPECT_TRUE(reader.NextPage()->empty());
}

}  // namespace
}  // namespace flotilla::cli
