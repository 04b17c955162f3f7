#include "store/request/request_checks.h"

#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"

namespace flotilla::store {

absl::Status CheckColumnFamily(std::string_view cf) {
  if (cf.empty() || cf == "default") [[likely]]
    return absl::OkStatus();
  return errors::kInvalidCf.Status("raw keys live in column family \"default\", not \"",
                                   ToAbsl(cf.substr(0, 64)), "\"");
}

absl::StatusOr<uint64_t> TtlOf(const kvrpcpb::RawBatchPutRequest& request, int i) {
  const int given = request.ttls_size();
  if (given == 0) return request.ttl();
  if (given == 1) return request.ttls(0);
  if (given == request.pairs_size()) return request.ttls(i);
  return errors::kInvalidTtls.Status(given, " TTLs for ", request.pairs_size(),
                                     " pairs; give none, one, or one per pair");
}

absl::Status CheckAnswerSize(uint64_t bytes, uint64_t limit) {
  if (bytes <= limit) return absl::OkStatus();
  return errors::kAnswerTooLarge.Status("the values take more than ", limit,
                                        " bytes; ask for fewer keys");
}

absl::StatusOr<std::vector<KeyRange>> TxnRangesToDelete(const KeyCodec& codec,
                                                        const kvrpcpb::Context& context,
                                                        const std::string& start,
                                                        const std::string& end) {
  ASSIGN_OR_RETURN(std::vector<KeyRange> ranges, codec.TxnRanges(context, start, end));
  const KeyRange asked = codec.EncodeRange(start, end);
  if (context.api_version() != kvrpcpb::V2 || asked.IsEmpty()) return ranges;
  if (ranges.size() == 1 && ranges[0].start == asked.start && ranges[0].end == asked.end) {
    return ranges;
  }
  return errors::kInvalidRange.Status(
      "under API V2 a deletion needs a start and an end in the keyspace of the "
      "request; the end may also be the prefix of the next keyspace");
}

}  // namespace flotilla::store
