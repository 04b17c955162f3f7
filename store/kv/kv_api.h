// What each call of the public key-value protocol means, without gRPC: the adapters in service/ and
// the simulator call the same handlers.
//
// A handler checks the request (format/key_codec.h), has request_runner.h read or propose, and
// fills in the response. Which error goes where:
//   region_error   the request was misdirected, or the region cannot serve it now: try again
//   error              the request itself is at fault: a name, and the limit. Where clients look at
//                      no such field it is a region error as well (api_reply.h)
//   the RPC's own status    another cluster's request (INVALID_ARGUMENT)
// docs/reference/errors.md lists them all.
//
// Thread-safe. Handlers never block; `done` runs on the caller's thread, a raft worker's, an apply
// worker's or the reader's.
#ifndef FLOTILLA_STORE_KV_KV_API_H_
#define FLOTILLA_STORE_KV_KV_API_H_

#include <atomic>
#include <string>
#include <string_view>

#include "common/rpc/done.h"
#include "flotilla/data_set.pb.h"
#include "store/kv/scan.h"
#include "store/request/request_runner.h"
#include "tikv/kvrpcpb.pb.h"

namespace flotilla::store {

class LockApi;

class KvApi {
 public:
  // `locks` may be null.
  KvApi(const KvDependencies& store, const KvLimits& limits, LockApi* locks = nullptr);

  void AddMethods(Methods& methods);

  void RawGet(const kvrpcpb::RawGetRequest& request, kvrpcpb::RawGetResponse* response,
              Responder done);
  void RawBatchGet(const kvrpcpb::RawBatchGetRequest& request,
                   kvrpcpb::RawBatchGetResponse* response, Responder done);
  void RawGetKeyTTL(const kvrpcpb::RawGetKeyTTLRequest& request,
                    kvrpcpb::RawGetKeyTTLResponse* response, Responder done);
  void RawScan(const kvrpcpb::RawScanRequest& request, kvrpcpb::RawScanResponse* response,
               Responder done);
  void RawBatchScan(const kvrpcpb::RawBatchScanRequest& request,
                    kvrpcpb::RawBatchScanResponse* response, Responder done);
  void RawChecksum(const kvrpcpb::RawChecksumRequest& request,
                   kvrpcpb::RawChecksumResponse* response, Responder done);

  void RawPut(const kvrpcpb::RawPutRequest& request, kvrpcpb::RawPutResponse* response,
              Responder done);
  void RawBatchPut(const kvrpcpb::RawBatchPutRequest& request,
                   kvrpcpb::RawBatchPutResponse* response, Responder done);
  void RawDelete(const kvrpcpb::RawDeleteRequest& request, kvrpcpb::RawDeleteResponse* response,
                 Responder done);
  void RawBatchDelete(const kvrpcpb::RawBatchDeleteRequest& request,
                      kvrpcpb::RawBatchDeleteResponse* response, Responder done);
  void RawDeleteRange(const kvrpcpb::RawDeleteRangeRequest& request,
                      kvrpcpb::RawDeleteRangeResponse* response, Responder done);
  void RawCompareAndSwap(const kvrpcpb::RawCASRequest& request, kvrpcpb::RawCASResponse* response,
                         Responder done);

  void SplitRegion(const kvrpcpb::SplitRegionRequest& request,
                   kvrpcpb::SplitRegionResponse* response, Responder done);
  // The store's current health, with a number that only grows, over restarts as well.
  kvrpcpb::HealthFeedback NextHealthFeedback();
  void GetHealthFeedback(const kvrpcpb::GetHealthFeedbackRequest& request,
                         kvrpcpb::GetHealthFeedbackResponse* response, Responder done);
  // Deletes the range from this store alone, past the replicated log: for ranges that are not used
  // any more and that the caller destroys on every store.
  void UnsafeDestroyRange(const kvrpcpb::UnsafeDestroyRangeRequest& request,
                          kvrpcpb::UnsafeDestroyRangeResponse* response, Responder done);

  // The service DataSets (proto/flotilla/data_set.proto).
  void ScanWithTtls(const kvrpcpb::RawScanRequest& request, dataset::v1::ScanResponse* response,
                    Responder done);
  void ChecksumWithHash(const dataset::v1::ChecksumRequest& request,
                        dataset::v1::ChecksumResponse* response, Responder done);
  void GetLimits(const dataset::v1::GetLimitsRequest& request,
                 dataset::v1::GetLimitsResponse* response, Responder done);

 private:
  // The unexpired value of a key in `stored`; false when there is none.
  absl::StatusOr<bool> GetStored(const ReadPermit& permit, std::string_view key, std::string& value,
                                 uint64_t& ttl_seconds) const;
  template <typename Request, typename Response>
  void Scan(const Request& request, Response* response, RawScanOptions options,
            const absl::Status& fault, Responder done);
  template <typename Response>
  void ScanOne(const kvrpcpb::RawScanRequest& request, Response* response, Responder done);

  const KvDependencies store_;
  const KvLimits limits_;
  const RequestRunner runner_;
  LockApi* const locks_;
  std::atomic<uint64_t> feedback_seq_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_KV_KV_API_H_
