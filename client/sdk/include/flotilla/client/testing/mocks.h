// gMock's mocks of the client's interfaces. Only this header needs gMock.
//
//   NiceMock<MockTxnRunner> runner;
//   EXPECT_CALL(runner.txn, Get("from")).WillOnce(Return("5"));
//   EXPECT_CALL(runner.txn, Put("to", "5"));
//
//   MockRawClient raw;
//   EXPECT_CALL(raw, OnPut("key", "value", _)).WillOnce(Return(absl::UnavailableError("down")));
#ifndef FLOTILLA_CLIENT_TESTING_MOCKS_H_
#define FLOTILLA_CLIENT_TESTING_MOCKS_H_

#include <gmock/gmock.h>

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "flotilla/client/raw_client.h"
#include "flotilla/client/txn_runner.h"

namespace flotilla::client::testing {

class MockTxnOperations : public TxnOperations {
 public:
  MOCK_METHOD(absl::StatusOr<Value>, Get, (std::string_view), (override));
  MOCK_METHOD(absl::StatusOr<Pairs>, BatchGet, (const std::vector<std::string>&), (override));
  MOCK_METHOD(absl::StatusOr<Pairs>, Scan, (const Range&, const ScanOptions&), (override));
  MOCK_METHOD(absl::StatusOr<Value>, GetForUpdate, (std::string_view), (override));
  MOCK_METHOD(absl::StatusOr<TryResult>, TryGetForUpdate, (std::string_view), (override));
  MOCK_METHOD(absl::Status, Lock, (const std::vector<std::string>&), (override));
  MOCK_METHOD(absl::Status, Put, (std::string_view, std::string_view), (override));
  MOCK_METHOD(absl::Status, Insert, (std::string_view, std::string_view), (override));
  MOCK_METHOD(absl::Status, Delete, (std::string_view), (override));
};

// By default, Run calls its body once with `txn`, and the commit succeeds.
class MockTxnRunner : public TxnRunner {
 public:
  MockTxnRunner() {
    ON_CALL(*this, Run).WillByDefault([this](Body body, const TxnOptions&) { return body(txn); });
  }

  MOCK_METHOD(absl::Status, Run, (Body, const TxnOptions&), (override));
  MOCK_METHOD(absl::Status, Watch, (const WatchOptions&, const OnChanges&), (override));

  MockTxnOperations txn;
};

// The blocking form, the callback and the coroutine of a call all end with what its On method
// returns.
class MockRawClient : public RawClient {
 public:
  using Keys = std::vector<std::string>;
  using Ttl = std::optional<std::chrono::seconds>;

  MOCK_METHOD(absl::StatusOr<Value>, OnGet, (std::string));
  MOCK_METHOD(absl::Status, OnPut, (std::string, std::string, WriteOptions));
  MOCK_METHOD(absl::Status, OnDelete, (std::string));
  MOCK_METHOD(absl::StatusOr<Pairs>, OnBatchGet, (Keys));
  MOCK_METHOD(absl::Status, OnBatchPut, (Pairs, WriteOptions));
  MOCK_METHOD(absl::Status, OnBatchDelete, (Keys));
  MOCK_METHOD(absl::StatusOr<Pairs>, OnScan, (Range, ScanOptions));
  MOCK_METHOD(absl::Status, OnDeleteRange, (Range));
  MOCK_METHOD(absl::StatusOr<CasResult>, OnCompareAndSwap,
              (std::string, Value, std::string, WriteOptions));
  MOCK_METHOD(absl::StatusOr<CasResult>, OnCompareAndDelete, (std::string, std::string));
  MOCK_METHOD(absl::StatusOr<Ttl>, OnGetTtl, (std::string));
  MOCK_METHOD(absl::StatusOr<Checksum>, OnChecksum, (Range));
  MOCK_METHOD(absl::StatusOr<std::vector<Value>>, OnGroupGet, (Keys));
  MOCK_METHOD(absl::StatusOr<GroupCasResult>, OnGroupCompareAndSwap,
              (std::vector<GroupCondition>, std::vector<GroupMutation>));
  MOCK_METHOD(Checksum, ChecksumOf, (const KeyValue&), (const, override));
  MOCK_METHOD(std::string, MetricsText, (), (const, override));

  void GetAsync(std::string key, CallOptions, Callback<Value> done) override {
    std::move(done)(OnGet(std::move(key)));
  }
  void PutAsync(std::string key, std::string value, WriteOptions options,
                StatusCallback done) override {
    std::move(done)(OnPut(std::move(key), std::move(value), options));
  }
  void DeleteAsync(std::string key, CallOptions, StatusCallback done) override {
    std::move(done)(OnDelete(std::move(key)));
  }
  void BatchGetAsync(Keys keys, CallOptions, Callback<Pairs> done) override {
    std::move(done)(OnBatchGet(std::move(keys)));
  }
  void BatchPutAsync(Pairs pairs, WriteOptions options, StatusCallback done) override {
    std::move(done)(OnBatchPut(std::move(pairs), options));
  }
  void BatchDeleteAsync(Keys keys, CallOptions, StatusCallback done) override {
    std::move(done)(OnBatchDelete(std::move(keys)));
  }
  void ScanAsync(Range range, ScanOptions options, Callback<Pairs> done) override {
    std::move(done)(OnScan(std::move(range), options));
  }
  void DeleteRangeAsync(Range range, CallOptions, StatusCallback done) override {
    std::move(done)(OnDeleteRange(std::move(range)));
  }
  void CompareAndSwapAsync(std::string key, Value expected, std::string value, WriteOptions options,
                           Callback<CasResult> done) override {
    std::move(done)(
        OnCompareAndSwap(std::move(key), std::move(expected), std::move(value), options));
  }
  void CompareAndDeleteAsync(std::string key, std::string expected, CallOptions,
                             Callback<CasResult> done) override {
    std::move(done)(OnCompareAndDelete(std::move(key), std::move(expected)));
  }
  void GetTtlAsync(std::string key, CallOptions, Callback<Ttl> done) override {
    std::move(done)(OnGetTtl(std::move(key)));
  }
  void ChecksumAsync(Range range, CallOptions, Callback<Checksum> done) override {
    std::move(done)(OnChecksum(std::move(range)));
  }
  void GroupGetAsync(Keys keys, CallOptions, Callback<std::vector<Value>> done) override {
    std::move(done)(OnGroupGet(std::move(keys)));
  }
  void GroupCompareAndSwapAsync(std::vector<GroupCondition> conditions,
                                std::vector<GroupMutation> mutations, CallOptions,
                                Callback<GroupCasResult> done) override {
    std::move(done)(OnGroupCompareAndSwap(std::move(conditions), std::move(mutations)));
  }
};

}  // namespace flotilla::client::testing

#endif  // FLOTILLA_CLIENT_TESTING_MOCKS_H_
