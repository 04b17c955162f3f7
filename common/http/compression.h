// The content coding gzip (RFC 9110, section 8.4): negotiation, and compression in both directions.
//
// The classes are not thread-safe.
#ifndef FLOTILLA_COMMON_HTTP_COMPRESSION_H_
#define FLOTILLA_COMMON_HTTP_COMPRESSION_H_

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/http/request_reader.h"
#include "common/http/server.h"

struct z_stream_s;

namespace flotilla::http {

// True if Accept-Encoding allows gzip, and does not prefer identity.
bool TakesGzip(const Message& request);
// Compresses a body that is large enough, if the client asks for it, and sets the headers.
void MaybeCompress(Response& response, const Message& request);

enum class BodyCoding {
  kIdentity,
  // gzip or deflate, which Inflater reads.
  kCompressed,
  kUnsupported,
};
// By Content-Encoding.
BodyCoding CodingOf(const Message& request);

// Writes one gzip stream.
class Deflater {
 public:
  enum class Goal { kSpeed, kSize };

  explicit Deflater(Goal goal = Goal::kSpeed);
  ~Deflater();

  // The reader can decode all of `bytes` from the results so far.
  std::string Add(std::string_view bytes);
  // Ends the stream.
  std::string Finish(std::string_view bytes = "");

 private:
  std::string Deflate(std::string_view bytes, int flush);

  const std::unique_ptr<z_stream_s> stream_;
};

// Reads gzip, also several members in a row, or zlib's format. It inflates only as much as is asked
// for, because the output can be a thousand times as large as the input.
class Inflater {
 public:
  Inflater();
  ~Inflater();

  // `bytes` must stay valid until Read has returned nothing. REQUIRES: so have the earlier ones.
  void Feed(std::string_view bytes);
  // Up to `max` bytes; fewer only if the input is used up. InvalidArgument: it is damaged.
  absl::StatusOr<std::string> Read(size_t max);
  // After the last input. InvalidArgument: it is truncated.
  absl::Status CheckComplete() const;

 private:
  const std::unique_ptr<z_stream_s> stream_;
  // The input so far ends with a whole member.
  bool is_at_end_ = false;
};

// A whole body. OutOfRange: it inflates to more than `max` bytes.
absl::StatusOr<std::string> Inflate(std::string_view bytes, size_t max);

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_COMPRESSION_H_
