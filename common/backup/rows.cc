#include "common/backup/rows.h"

#include <zstd.h>

#include <algorithm>
#include <memory>

#include "common/base/check.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/units.h"

namespace flotilla::backup {

void PutRow(std::string& out, const Row& row) {
  PutLengthPrefixed(out, row.key);
  PutVarint64(out, row.is_deleted ? 0 : 1 + row.expire_at_ms);
  if (!row.is_deleted) PutLengthPrefixed(out, row.value);
}

absl::StatusOr<std::vector<Row>> DecodeRows(std::string_view bytes) {
  std::vector<Row> rows;
  while (!bytes.empty()) {
    Row row;
    uint64_t tag = 0;
    if (!GetLengthPrefixed(bytes, row.key) || !GetVarint64(bytes, tag) ||
        (tag != 0 && !GetLengthPrefixed(bytes, row.value))) {
      return absl::DataLossError("a row is malformed");
    }
    if (!rows.empty() && row.key <= rows.back().key) {
      return absl::DataLossError("the rows are out of order");
    }
    row.is_deleted = tag == 0;
    row.expire_at_ms = row.is_deleted ? 0 : tag - 1;
    rows.push_back(row);
  }
  return rows;
}

std::string Compress(std::string_view rows, const std::function<void(uint64_t)>& on_progress) {
  constexpr size_t kStepBytes = 32 * kKiB;
  const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(),
                                                                     &ZSTD_freeCCtx);
  const auto check = [](size_t result) {
    CHECK(ZSTD_isError(result) == 0) << ZSTD_getErrorName(result);
    return result;
  };
  check(ZSTD_CCtx_setParameter(context.get(), ZSTD_c_compressionLevel, 1));
  // Decompress needs the size in the frame's header.
  check(ZSTD_CCtx_setPledgedSrcSize(context.get(), rows.size()));
  std::string frame(ZSTD_compressBound(rows.size()), '\0');
  ZSTD_outBuffer out{frame.data(), frame.size(), 0};
  do {
    ZSTD_inBuffer in{rows.data(), std::min(rows.size(), kStepBytes), 0};
    rows.remove_prefix(in.size);
    const ZSTD_EndDirective end = rows.empty() ? ZSTD_e_end : ZSTD_e_flush;
    CHECK_EQ(check(ZSTD_compressStream2(context.get(), &out, &in, end)), 0U);
    if (on_progress != nullptr) on_progress(in.size);
  } while (!rows.empty());
  frame.resize(out.pos);
  return frame;
}

uint64_t DecompressedBytes(std::string_view frame) {
  return ZSTD_getFrameContentSize(frame.data(), frame.size());
}

absl::StatusOr<std::string> Decompress(std::string_view frame) {
  // A piece may end with a row as large as the largest log entry that a store can be allowed.
  constexpr uint64_t kMaxBytes = 512 * kMiB;
  const uint64_t size = DecompressedBytes(frame);
  if (size > kMaxBytes) return absl::DataLossError("it is no compressed piece");
  std::string rows(size, '\0');
  if (ZSTD_decompress(rows.data(), rows.size(), frame.data(), frame.size()) != size) {
    return absl::DataLossError("it cannot be decompressed");
  }
  return rows;
}

void AddRow(v1::Sums& sums, const Row& row, size_t arc_bytes) {
  const std::string_view user_key = row.key.substr(std::min(arc_bytes, row.key.size()));
  sums.set_rows(sums.rows() + 1);
  sums.set_bytes(sums.bytes() + user_key.size() + row.value.size());
  sums.set_hash(sums.hash() + PairHash(user_key, row.value));
  if (row.expire_at_ms != 0) sums.set_expiries(sums.expiries() + Xxh3(row.key, row.expire_at_ms));
}

void AddSums(v1::Sums& sums, const v1::Sums& more) {
  sums.set_rows(sums.rows() + more.rows());
  sums.set_bytes(sums.bytes() + more.bytes());
  sums.set_hash(sums.hash() + more.hash());
  sums.set_expiries(sums.expiries() + more.expiries());
}

bool AreEqual(const v1::Sums& a, const v1::Sums& b) {
  return a.rows() == b.rows() && a.bytes() == b.bytes() && a.hash() == b.hash() &&
         a.expiries() == b.expiries();
}

}  // namespace flotilla::backup
