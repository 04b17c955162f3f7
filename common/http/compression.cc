#include "common/http/compression.h"

#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/numbers.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"

namespace flotilla::http {
namespace {

// Smaller bodies gain nothing.
constexpr size_t kCompressFromBytes = 1024;
constexpr size_t kZlibBlockBytes = 16 << 10;
// Added to the window size, these make zlib write a gzip header, and read one of gzip or of zlib.
constexpr int kWriteGzip = 16;
constexpr int kReadBothFormats = 32;
constexpr int kZlibMemoryLevel = 8;

// From 0 to 1, of a coding with its parameter, such as "gzip;q=0.5". A malformed one counts as 0.
float WeightOf(std::string_view item) {
  const size_t semicolon = item.find(';');
  if (semicolon == item.npos) return 1;
  const std::string_view parameter = Trimmed(item.substr(semicolon + 1), " \t");
  float weight = 0;
  const bool is_valid =
      parameter.starts_with("q=") && absl::SimpleAtof(ToAbsl(parameter.substr(2)), &weight);
  return is_valid ? weight : 0;
}

void SetInput(z_stream& stream, std::string_view bytes) {
  CHECK_LE(bytes.size(), size_t{UINT32_MAX});
  // zlib does not write to its input.
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
  stream.avail_in = static_cast<uInt>(bytes.size());
}

// Calls `step` with room for `room` more bytes at the end of `output`, and returns its result.
template <typename Step>
int AppendOutput(z_stream& stream, std::string& output, size_t room, Step step) {
  const size_t size = output.size();
  output.resize(size + room);
  stream.next_out = reinterpret_cast<Bytef*>(output.data() + size);
  stream.avail_out = static_cast<uInt>(room);
  const int result = step();
  output.resize(output.size() - stream.avail_out);
  return result;
}

}  // namespace

bool TakesGzip(const Message& request) {
  std::optional<float> gzip;
  float any = 0;
  float identity = 0;
  for (const std::string& item : request.HeaderList("accept-encoding")) {
    const std::string_view name = Trimmed(std::string_view(item).substr(0, item.find(';')), " \t");
    if (name == "gzip" || name == "x-gzip") gzip = WeightOf(item);
    if (name == "identity") identity = WeightOf(item);
    if (name == "*") any = WeightOf(item);
  }
  const float weight = gzip.value_or(any);
  return weight > 0 && weight >= identity;
}

void MaybeCompress(Response& response, const Message& request) {
  if (response.body.size() < kCompressFromBytes) return;
  response.headers.emplace_back("Vary", "Accept-Encoding");
  if (!TakesGzip(request)) return;
  response.body = Deflater().Finish(response.body);
  response.headers.emplace_back("Content-Encoding", "gzip");
}

BodyCoding CodingOf(const Message& request) {
  std::vector<std::string> codings = request.HeaderList("content-encoding");
  std::erase(codings, "identity");
  if (codings.empty()) return BodyCoding::kIdentity;
  const bool is_known = codings[0] == "gzip" || codings[0] == "x-gzip" || codings[0] == "deflate";
  return is_known && codings.size() == 1 ? BodyCoding::kCompressed : BodyCoding::kUnsupported;
}

Deflater::Deflater(Goal goal) : stream_(std::make_unique<z_stream>()) {
  const int level = goal == Goal::kSpeed ? Z_BEST_SPEED : Z_DEFAULT_COMPRESSION;
  CHECK(deflateInit2(stream_.get(), level, Z_DEFLATED, MAX_WBITS + kWriteGzip, kZlibMemoryLevel,
                     Z_DEFAULT_STRATEGY) == Z_OK);
}

Deflater::~Deflater() { deflateEnd(stream_.get()); }

std::string Deflater::Add(std::string_view bytes) { return Deflate(bytes, Z_SYNC_FLUSH); }
std::string Deflater::Finish(std::string_view bytes) { return Deflate(bytes, Z_FINISH); }

std::string Deflater::Deflate(std::string_view bytes, int flush) {
  SetInput(*stream_, bytes);
  std::string output;
  do {
    const int result = AppendOutput(*stream_, output, kZlibBlockBytes,
                                    [&] { return deflate(stream_.get(), flush); });
    CHECK(result != Z_STREAM_ERROR);
  } while (stream_->avail_out == 0);
  return output;
}

Inflater::Inflater() : stream_(std::make_unique<z_stream>()) {
  CHECK(inflateInit2(stream_.get(), MAX_WBITS + kReadBothFormats) == Z_OK);
}

Inflater::~Inflater() { inflateEnd(stream_.get()); }

void Inflater::Feed(std::string_view bytes) { SetInput(*stream_, bytes); }

absl::StatusOr<std::string> Inflater::Read(size_t max) {
  std::string output;
  while (output.size() < max) {
    if (is_at_end_) {
      if (stream_->avail_in == 0) break;
      inflateReset(stream_.get());
    }
    const size_t room = std::min(max - output.size(), kZlibBlockBytes);
    const int result =
        AppendOutput(*stream_, output, room, [&] { return inflate(stream_.get(), Z_NO_FLUSH); });
    is_at_end_ = result == Z_STREAM_END;
    // It needs more input.
    if (result == Z_BUF_ERROR) break;
    if (result != Z_OK && !is_at_end_) {
      return absl::InvalidArgumentError(
          fmt::format("the body is damaged, or not compressed as its Content-Encoding says ({})",
                      stream_->msg != nullptr ? stream_->msg : zError(result)));
    }
  }
  return output;
}

absl::Status Inflater::CheckComplete() const {
  return is_at_end_ ? absl::OkStatus()
                    : absl::InvalidArgumentError("the compressed body is truncated");
}

absl::StatusOr<std::string> Inflate(std::string_view bytes, size_t max) {
  Inflater inflater;
  inflater.Feed(bytes);
  ASSIGN_OR_RETURN(std::string output, inflater.Read(max));
  ASSIGN_OR_RETURN(const std::string rest, inflater.Read(1));
  if (!rest.empty()) {
    return absl::OutOfRangeError(fmt::format("the body inflates to more than {} bytes", max));
  }
  RETURN_IF_ERROR(inflater.CheckComplete());
  return output;
}

}  // namespace flotilla::http
