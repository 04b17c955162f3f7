#include "client/sdk/range/range_calls.h"

#include <memory>
#include <string>
#include <utility>

#include "client/sdk/range/range_stream.h"
#include "common/base/checksum.h"
#include "flotilla/data_set.pb.h"

namespace flotilla::client {
namespace {

constexpr StoreMethod<dataset::v1::ChecksumRequest, dataset::v1::ChecksumResponse> kHashRangeMethod(
    "flotilla.dataset.v1.DataSets/Checksum");
constexpr StoreMethod<dataset::v1::TxnChecksumRequest, dataset::v1::ChecksumResponse>
    kHashTxnRangeMethod("flotilla.dataset.v1.DataSets/TxnChecksum");

template <auto kMethod, typename Result, typename Add>
void FoldRawRanges(RawCall<Result> call, std::vector<KeyRange> ranges,
                   typename StoreCall<kMethod>::Request request, StreamOptions options, Add add) {
  options.is_within_operation = true;
  const auto stream = std::make_shared<RangeStream<kMethod>>(
      RangeSource{call.scope.core()}, std::move(ranges), std::move(request), options);
  stream->Fold(Result(), add, [call = std::move(call)](absl::Status status, Result all) mutable {
    call.result = all;
    call.End(std::move(status));
  });
}

void AddPieceSums(RangeSums& sums, const dataset::v1::ChecksumResponse& piece) {
  sums += {{piece.crc64_xor(), piece.keys(), piece.bytes()}, piece.hash_sum()};
}

uint32_t PrefixBytesOf(const Core& core) {
  return static_cast<uint32_t>(core.codec().ToRequestKey("").size());
}

}  // namespace

void DeleteRawRanges(RawCall<NoResult> call, std::vector<KeyRange> ranges,
                     std::chrono::milliseconds timeout) {
  FoldRawRanges<&methods::kRawDeleteRange>(
      std::move(call), std::move(ranges), {}, {.effect = Effect::kOnceWrite, .timeout = timeout},
      [](NoResult&, const kvrpcpb::RawDeleteRangeResponse&) {});
}

void ChecksumRawRanges(RawCall<Checksum> call, std::vector<KeyRange> ranges,
                       std::chrono::milliseconds timeout) {
  kvrpcpb::RawChecksumRequest request;
  request.set_algorithm(kvrpcpb::Crc64_Xor);
  const auto add = [](Checksum& sum, const kvrpcpb::RawChecksumResponse& piece) {
    sum.crc64_xor ^= piece.checksum();
    sum.keys += piece.total_kvs();
    sum.bytes += piece.total_bytes();
  };
  FoldRawRanges<&methods::kRawChecksum>(std::move(call), std::move(ranges), std::move(request),
                                        {.timeout = timeout}, add);
}

void SumRawRanges(RawCall<RangeSums> call, std::vector<KeyRange> ranges,
                  std::chrono::milliseconds timeout) {
  dataset::v1::ChecksumRequest request;
  request.set_key_prefix_bytes(PrefixBytesOf(*call.scope.core()));
  FoldRawRanges<&kHashRangeMethod>(std::move(call), std::move(ranges), std::move(request),
                                   {.timeout = timeout}, &AddPieceSums);
}

void SumSnapshot(const RangeSource& snapshot, const KeyRange& range, size_t concurrency,
                 RawClient::Callback<RangeSums> callback) {
  if (range.IsEmpty()) return std::move(callback)(RangeSums());
  dataset::v1::TxnChecksumRequest request;
  request.set_key_prefix_bytes(PrefixBytesOf(*snapshot.core));
  request.set_version(snapshot.version);
  const auto stream = std::make_shared<RangeStream<&kHashTxnRangeMethod>>(
      snapshot, snapshot.core->codec().ToRequestRanges(range), std::move(request),
      StreamOptions{.concurrency = concurrency});
  stream->Fold(
      RangeSums(), &AddPieceSums,
      [callback = std::move(callback)](const absl::Status& status, RangeSums sums) mutable {
        std::move(callback)(ValueUnless(status, sums));
      });
}

RangeSums SumOfPair(const KeyCodec& codec, std::string_view user_key, std::string_view value) {
  const std::string request_key = codec.ToRequestKey(user_key);
  return {{Crc64(Crc64(0, request_key), value), 1, request_key.size() + value.size()},
          PairHash(user_key, value)};
}

}  // namespace flotilla::client
