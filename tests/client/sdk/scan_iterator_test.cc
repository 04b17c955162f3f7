// Prefix ranges, and scans of any size in bounded memory.
#include "flotilla/client/scan_iterator.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "flotilla/client/prefix_range.h"
#include "tests/client/sdk/client_harness.h"

namespace flotilla::client {
namespace {

using testing::ClientHarness;
using ::testing::HasSubstr;
using std::string_literals::operator""s;

constexpr uint32_t kScanArcs = 8;

class ScanIteratorTest : public ::testing::TestWithParam<std::string> {
 protected:
  ScanIteratorTest() {
    if (GetParam() == "Hashed") harness_.cluster().SplitArcs();
  }
  static KeyCodec Codec() {
    if (GetParam() == "V1") return KeyCodec::V1();
    return GetParam() == "V2" ? KeyCodec::V2(KeyspaceId(7))
                              : KeyCodec::V2(KeyspaceId(7), kScanArcs);
  }

  void Fill(RawClient::Pairs pairs) {
    rows_ = std::move(pairs);
    ASSERT_TRUE(harness_.BatchPut(rows_).ok());
  }
  void FillNumbers(int count) {
    RawClient::Pairs pairs;
    for (int i = 0; i < count; ++i) {
      pairs.push_back({"k" + std::to_string(10000 + i), "v" + std::to_string(i)});
    }
    Fill(std::move(pairs));
  }
  RawClient::Pairs Read(const Range& range, const ScanOptions& options = {}) {
    RawClient::Pairs read;
    ScanIterator rows(harness_.client(), range, options);
    while (rows.Next()) read.push_back(*rows);
    EXPECT_TRUE(rows.status().ok()) << rows.status();
    EXPECT_FALSE(rows.Next()) << "the end stays the end";
    return read;
  }

  ClientHarness harness_{Codec()};
  RawClient::Pairs rows_;
};

INSTANTIATE_TEST_SUITE_P(Keyspaces, ScanIteratorTest, ::testing::Values("V1", "V2", "Hashed"),
                         [](const auto& info) { return info.param; });

TEST_P(ScanIteratorTest, ARangeOfOneKeyTakesOneRequest) {
  FillNumbers(20);
  for (const KeyValue& row : rows_) {
    harness_.cluster().ClearRequests();
    EXPECT_EQ(Read({row.key, row.key + '\0'}), RawClient::Pairs{row});
    EXPECT_EQ(harness_.cluster().requests().size(), 1u);
  }
}

TEST_P(ScanIteratorTest, ReadsWhatOneScanReads) {
  FillNumbers(3000);
  for (const Range& range : {Range{"", ""}, Range{"k10100", "k12000"}, Range{"k12999", ""},
                             Range{"", "k10001"}, Range{"x", ""}, Range{"k11000", "k11000"}}) {
    for (const bool reverse : {false, true}) {
      for (const uint64_t limit : {0, 1, 64, 700}) {
        for (const uint64_t page_bytes : {0, 1, 1000}) {
          const auto whole = harness_.Scan(range, {.limit = limit, .reverse = reverse});
          ASSERT_TRUE(whole.ok()) << whole.status();
          // Pages of a row each take long over many rows.
          if (page_bytes == 1 && whole->size() > 100) continue;
          EXPECT_EQ(Read(range, {.limit = limit, .reverse = reverse, .max_bytes = page_bytes}),
                    *whole)
              << range.start << " to " << range.end << ", limit " << limit;
        }
      }
    }
  }
}

TEST_P(ScanIteratorTest, LeavesValuesOut) {
  FillNumbers(100);
  const RawClient::Pairs read = Read({"", ""}, {.key_only = true});
  ASSERT_EQ(read.size(), 100u);
  EXPECT_EQ(read.back(), (KeyValue{"k10099", ""}));
}

TEST_P(ScanIteratorTest, PagesStaySmallWhenRowsBecomeLarge) {
  RawClient::Pairs pairs;
  for (int i = 0; i < 5000; ++i) pairs.push_back({"a" + std::to_string(10000 + i), "small"});
  for (int i = 0; i < 300; ++i) {
    pairs.push_back({"b" + std::to_string(10000 + i), std::string(100'000, 'x')});
  }
  Fill(std::move(pairs));
  ScanPager pager(harness_.client(), {"", ""});
  RawClient::Pairs read;
  while (true) {
    absl::StatusOr<RawClient::Pairs> page = pager.NextPage();
    ASSERT_TRUE(page.ok()) << page.status();
    if (page->empty()) break;
    uint64_t bytes = 0;
    for (const KeyValue& row : *page) bytes += row.key.size() + row.value.size();
    EXPECT_LE(bytes, ScanPager::kPageBytes + 100'006) << "a page and the row that fills it";
    read.insert(read.end(), page->begin(), page->end());
  }
  EXPECT_EQ(read.size(), rows_.size());
  EXPECT_EQ(read, rows_);
}

TEST_P(ScanIteratorTest, GoesOnAfterAFailureWithoutAGap) {
  FillNumbers(1000);
  ScanIterator rows(harness_.client(), {"", ""});
  RawClient::Pairs read;
  int failures = 0;
  while (true) {
    // Not tried again by the client itself.
    if (read.size() == 64 || read.size() == 576) {
      testing::Script refusal;
      refusal.rpc_error = absl::PermissionDeniedError("not now");
      if (rows.status().ok()) harness_.cluster().AddScript(0, refusal);
    }
    if (rows.Next()) {
      read.push_back(*rows);
    } else if (rows.status().ok()) {
      break;
    } else {
      EXPECT_THAT(rows.status().ToString(), HasSubstr("not now"));
      ASSERT_LT(++failures, 10);
    }
  }
  EXPECT_GE(failures, 1);
  EXPECT_EQ(read, rows_);
}

TEST_P(ScanIteratorTest, APrefixIsExactlyItsKeys) {
  RawClient::Pairs pairs;
  for (const std::string& key :
       {"a"s, "ab"s, "ab\0"s, "ab\xff"s, "ab\xff\xff"s, "ab\xff\xffz"s, "ac"s, "b"s, "\xfe\xff"s,
        "\xff"s, "\xff\x01"s, "\xff\xff"s, "\xff\xff\xff"s}) {
    pairs.push_back({key, "v"});
  }
  Fill(pairs);
  for (const std::string& prefix : {""s, "a"s, "ab"s, "ab\0"s, "ab\xff"s, "ab\xff\xff"s, "b"s, "c"s,
                                    "\xfe"s, "\xff"s, "\xff\xff"s, "\xff\xff\xff\xff"s}) {
    RawClient::Pairs expected;
    for (const KeyValue& pair : pairs) {
      if (pair.key.starts_with(prefix)) expected.push_back(pair);
    }
    EXPECT_EQ(Read(PrefixRange(prefix)), expected) << ::testing::PrintToString(prefix);
    std::reverse(expected.begin(), expected.end());
    EXPECT_EQ(Read(PrefixRange(prefix), {.reverse = true}), expected);
  }
}

TEST_P(ScanIteratorTest, AScanEndsWithTheRowThatReachesItsSize) {
  RawClient::Pairs pairs;
  for (int i = 0; i < 50; ++i) pairs.push_back({"k" + std::to_string(10 + i), "1234567"});
  Fill(std::move(pairs));
  for (const uint64_t rows : {1, 2, 17, 49}) {
    for (const bool reverse : {false, true}) {
      EXPECT_EQ(harness_.Scan({"", ""}, {.reverse = reverse, .max_bytes = 10 * rows})->size(),
                rows);
      EXPECT_EQ(harness_.Scan({"", ""}, {.reverse = reverse, .max_bytes = 10 * rows + 1})->size(),
                rows + 1);
    }
  }
  EXPECT_EQ(harness_.Scan({"", ""}, {.max_bytes = 1'000'000})->size(), 50u);
}

}  // namespace
}  // namespace flotilla::client
