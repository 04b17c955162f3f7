// RawClient over the operations of this folder, for any PD and any stores: production's, or a
// test's.
#ifndef FLOTILLA_CLIENT_SDK_RAW_CLIENT_IMPL_H_
#define FLOTILLA_CLIENT_SDK_RAW_CLIENT_IMPL_H_

#include <string>
#include <string_view>
#include <vector>

#include "client/sdk/core.h"
#include "client/sdk/data_set.h"
#include "client/sdk/region_op.h"
#include "common/metrics/registry.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client {

class RawClientImpl final : public RawClient, public DataSetClient {
 public:
  // `core`, `connector` and `registry` must outlive it. Its end shuts the connector down; one
  // that other clients share is left out, and then its owner must do so first.
  RawClientImpl(Core* core, StoreConnector* connector, const metrics::Registry* registry)
      : core_(core), connector_(connector), registry_(registry) {
    core->client = this;
  }
  ~RawClientImpl() override;

  void GetAsync(std::string key, CallOptions options, Callback<Value> callback) override;
  void PutAsync(std::string key, std::string value, WriteOptions options,
                StatusCallback callback) override;
  void DeleteAsync(std::string key, CallOptions options, StatusCallback callback) override;
  void BatchGetAsync(std::vector<std::string> keys, CallOptions options,
                     Callback<Pairs> callback) override;
  void BatchPutAsync(Pairs pairs, WriteOptions options, StatusCallback callback) override;
  void BatchDeleteAsync(std::vector<std::string> keys, CallOptions options,
                        StatusCallback callback) override;
  void ScanAsync(Range range, ScanOptions options, Callback<Pairs> callback) override;
  void DeleteRangeAsync(Range range, CallOptions options, StatusCallback callback) override;
  void CompareAndSwapAsync(std::string key, Value expected, std::string value, WriteOptions options,
                           Callback<CasResult> callback) override;
  void CompareAndDeleteAsync(std::string key, std::string expected, CallOptions options,
                             Callback<CasResult> callback) override;
  void GetTtlAsync(std::string key, CallOptions options,
                   Callback<std::optional<std::chrono::seconds>> callback) override;
  void ChecksumAsync(Range range, CallOptions options, Callback<Checksum> callback) override;
  Checksum ChecksumOf(const KeyValue& pair) const override;
  std::string MetricsText() const override;
  boundary::RawCore* core() override { return core_; }
  // In group_op.cc.
  void GroupGetAsync(std::vector<std::string> keys, CallOptions options,
                     Callback<std::vector<Value>> callback) override;
  void GroupCompareAndSwapAsync(std::vector<GroupCondition> conditions,
                                std::vector<GroupMutation> mutations, CallOptions options,
                                Callback<GroupCasResult> callback) override;

  void ScanTimedAsync(Range range, ScanOptions options, Callback<TimedPairs> callback) override;
  void BatchPutTimedAsync(TimedPairs pairs, WriteOptions options, StatusCallback callback) override;
  void SumAsync(Range range, CallOptions options, Callback<RangeSums> callback) override;
  RangeSums SumOf(std::string_view key, std::string_view value) const override;

 private:
  Core* const core_;
  StoreConnector* const connector_;
  const metrics::Registry* const registry_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_RAW_CLIENT_IMPL_H_
