// Finds whole HTTP/1.1 requests in the bytes of a connection, within limits, so that a slow or
// hostile client occupies no thread.
//
// Not thread-safe.
#ifndef FLOTILLA_COMMON_HTTP_REQUEST_READER_H_
#define FLOTILLA_COMMON_HTTP_REQUEST_READER_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace flotilla::http {

struct Limits {
  // The request line, the headers, and the trailers of a chunked body.
  size_t header_bytes = 32 << 10;
  size_t headers = 100;
  size_t body_bytes = 1 << 20;
  // Path and query.
  size_t target_bytes = 8000;
};

// A request as it was sent, with its body in one piece.
struct Message {
  std::string method;
  // Path and query, or "*". The authority of an absolute-form target becomes the header Host.
  std::string target;
  // Names in lower case.
  std::vector<std::pair<std::string, std::string>> headers;
  std::string body;
  // The connection stays open after the response.
  bool keep_alive = false;
  // HTTP/1.0 has no chunked encoding.
  bool takes_chunks = true;

  // The first header of that name; nothing: there is none.
  std::optional<std::string_view> Header(std::string_view name) const;
  // The comma-separated elements of all headers of that name, in lower case.
  std::vector<std::string> HeaderList(std::string_view name) const;
  // The target before and after its question mark, not decoded.
  std::string_view RawPath() const;
  std::string_view RawQuery() const;
  // OPTIONS of the whole server, which is HAProxy's default health check.
  bool IsServerCheck() const { return method == "OPTIONS" && (target == "/" || target == "*"); }
};

// Why a request is refused.
struct Error {
  int status;
  std::string message;
};

class RequestReader {
 public:
  enum class State {
    // More bytes are needed. kBody: the headers are there.
    kHeaders,
    kBody,
    kWhole,
    // See error(). The connection is unusable.
    kBad,
  };

  explicit RequestReader(Limits limits) : limits_(limits), body_limit_(limits.body_bytes) {}

  // Takes what the connection brought. Once a request is whole, further bytes wait for Take.
  State Append(std::string_view bytes);
  State state() const;

  // What has arrived. The headers are complete in the states kBody and kWhole.
  const Message& message() const { return message_; }
  // REQUIRES: state() is kBad.
  const Error& error() const { return *error_; }
  // Empty: its first line has not come yet, or is none.
  const std::string& method() const { return message_.method; }
  // True when the client waits for "100 Continue" before it sends the body.
  bool AwaitsContinue() const;
  // Replaces Limits::body_bytes for this request. REQUIRES: state() is kBody or kWhole.
  void LimitBody(size_t bytes);
  // Takes out what has arrived of the body, which then no longer counts against the limit.
  std::string TakeBody() { return std::exchange(message_.body, {}); }
  // Takes the request out, and reads the next one from the bytes that followed it.
  // REQUIRES: state() is kWhole.
  Message Take();
  // Frees the memory of a request that is refused. No other call may follow but bytes().
  void Release() {
    std::string().swap(buffer_);
    std::string().swap(message_.body);
  }

  // No byte of a request has come yet.
  bool empty() const { return phase_ == Phase::kRequestLine && buffer_.empty(); }
  // Memory that the request takes so far.
  size_t bytes() const { return buffer_.capacity() + message_.body.capacity() + header_bytes_; }

 private:
  enum class Phase {
    kRequestLine,
    kHeader,
    kBody,
    kChunkSize,
    kChunk,
    kChunkEnd,
    kTrailer,
    kWhole,
  };

  void Advance();
  // The next line without its end; nothing: it is incomplete, or too long.
  std::optional<std::string_view> NextLine();
  void OnLine(std::string_view line);
  void OnRequestLine(std::string_view line);
  void OnTarget(std::string_view target);
  void OnHeader(std::string_view line);
  void OnHeadersEnd();
  void CheckHost();
  void ExpectChunks();
  void OnChunkSize(std::string_view line);
  void ExpectBytes(size_t size, Phase phase);
  void CheckBodySize();
  void TakeBodyBytes();
  void Fail(int status, std::string message);

  const Limits limits_;
  size_t body_limit_;
  Phase phase_ = Phase::kRequestLine;
  // What was not looked at yet, from `at_` on.
  std::string buffer_;
  size_t at_ = 0;
  // Without the end of a line, as far as is known.
  size_t no_end_before_ = 0;
  // The size of this request's headers so far.
  size_t header_bytes_ = 0;
  // The bytes of the body, or of its chunk, that are still to come.
  size_t missing_ = 0;
  Message message_;
  // It is empty unless the target has the absolute form.
  std::string authority_;
  std::optional<Error> error_;
};

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_REQUEST_READER_H_
