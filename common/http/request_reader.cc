// Where an interpretation could differ from another server's (both lengths of a body, folded
// headers, a space before a colon, a bare line feed in chunks, two hosts, a fragment) the request
// is refused, as RFC 9112 asks.

#include "common/http/request_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "common/base/bytes.h"
#include "common/base/check.h"

namespace flotilla::http {
namespace {

std::string_view Trim(std::string_view text) { return Trimmed(text, " \t"); }

bool IsAlphanumericOr(std::string_view others, std::string_view text) {
  return std::all_of(text.begin(), text.end(), [&](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           others.find(c) != std::string_view::npos;
  });
}

bool IsToken(std::string_view text) {
  return !text.empty() && IsAlphanumericOr("!#$%&'*+-.^_`|~", text);
}

// A host and an optional port, as in RFC 3986, section 3.2.2. The host may be empty.
bool IsAuthority(std::string_view text) {
  const size_t colon = text.rfind(':');
  if (colon != text.npos && !text.ends_with(']')) {
    if (text.find_first_not_of("0123456789", colon + 1) != text.npos) return false;
    text = text.substr(0, colon);
  }
  if (!text.starts_with('[')) return IsAlphanumericOr("-._~%!$&'()*+,;=", text);
  return text.size() > 2 && text.ends_with(']') &&
         IsAlphanumericOr("-._~%:", text.substr(1, text.size() - 2));
}

bool IsText(std::string_view text) {
  return std::none_of(text.begin(), text.end(), [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return (byte < ' ' && c != '\t') || byte == 0x7f;
  });
}

bool EqualsIgnoreCase(std::string_view a, std::string_view b) {
  return absl::EqualsIgnoreCase(ToAbsl(a), ToAbsl(b));
}

bool IsField(std::string_view line) {
  const size_t colon = line.find(':');
  return colon != std::string_view::npos && IsToken(line.substr(0, colon)) && IsText(line);
}

// Digits alone; nothing: others, or too many.
std::optional<size_t> ToSize(std::string_view text, int base) {
  size_t size = 0;
  const char* const end = text.data() + text.size();
  const auto [at, error] = std::from_chars(text.data(), end, size, base);
  if (text.empty() || error != std::errc() || at != end) return std::nullopt;
  return size;
}

}  // namespace

std::optional<std::string_view> Message::Header(std::string_view name) const {
  for (const auto& [key, value] : headers) {
    if (key == name) return value;
  }
  return std::nullopt;
}

std::vector<std::string> Message::HeaderList(std::string_view name) const {
  std::vector<std::string> list;
  for (const auto& [key, value] : headers) {
    if (key != name) continue;
    for (const absl::string_view element : absl::StrSplit(value, ',', absl::SkipWhitespace())) {
      list.push_back(absl::AsciiStrToLower(absl::StripAsciiWhitespace(element)));
    }
  }
  return list;
}

std::string_view Message::RawPath() const {
  return std::string_view(target).substr(0, target.find('?'));
}

std::string_view Message::RawQuery() const {
  return std::string_view(target).substr(std::min(RawPath().size() + 1, target.size()));
}

RequestReader::State RequestReader::state() const {
  if (error_.has_value()) return State::kBad;
  if (phase_ == Phase::kWhole) return State::kWhole;
  return phase_ == Phase::kRequestLine || phase_ == Phase::kHeader ? State::kHeaders : State::kBody;
}

RequestReader::State RequestReader::Append(std::string_view bytes) {
  buffer_.append(bytes);
  Advance();
  return state();
}

void RequestReader::Advance() {
  while (!error_.has_value() && phase_ != Phase::kWhole) {
    if (phase_ == Phase::kBody || phase_ == Phase::kChunk) {
      TakeBodyBytes();
      if (missing_ > 0) break;
      phase_ = phase_ == Phase::kBody ? Phase::kWhole : Phase::kChunkEnd;
      continue;
    }
    const std::optional<std::string_view> line = NextLine();
    if (!line.has_value()) break;
    OnLine(*line);
  }
  buffer_.erase(0, at_);
  at_ = 0;
  // Most connections are idle most of the time.
  if (buffer_.empty()) buffer_.shrink_to_fit();
}

std::optional<std::string_view> RequestReader::NextLine() {
  const size_t end = buffer_.find('\n', std::max(at_, no_end_before_));
  const size_t length = std::min(end, buffer_.size()) - at_;
  if (header_bytes_ + length > limits_.header_bytes) {
    Fail(431, fmt::format("the headers have more than {} bytes", limits_.header_bytes));
    return std::nullopt;
  }
  if (end == std::string::npos) {
    // The beginning of TLS, for instance, has no line to wait for.
    if (phase_ == Phase::kRequestLine && length > 0 && !IsText(buffer_.substr(at_, 1)) &&
        buffer_[at_] != '\r') {
      Fail(400, "malformed HTTP request");
    }
    no_end_before_ = buffer_.size() - at_;
    return std::nullopt;
  }
  no_end_before_ = 0;
  header_bytes_ += length + 1;
  std::string_view line = std::string_view(buffer_).substr(at_, length);
  at_ = end + 1;
  if (line.ends_with('\r')) return line.substr(0, length - 1);
  if (state() == State::kHeaders) return line;
  Fail(400, "a line of the chunked body ends with a bare line feed: end it with CRLF");
  return std::nullopt;
}

void RequestReader::OnLine(std::string_view line) {
  switch (phase_) {
    case Phase::kRequestLine:
      // Some clients end a body by an empty line too many.
      return line.empty() ? void() : OnRequestLine(line);
    case Phase::kHeader:
      return line.empty() ? OnHeadersEnd() : OnHeader(line);
    case Phase::kChunkSize:
      return OnChunkSize(line);
    case Phase::kChunkEnd:
      phase_ = Phase::kChunkSize;
      return line.empty() ? void() : Fail(400, "a chunk exceeds its declared size");
    default:
      // Trailers are of no use here.
      if (line.empty()) phase_ = Phase::kWhole;
      if (!line.empty() && !IsField(line)) Fail(400, "a trailer is malformed");
  }
}

void RequestReader::OnRequestLine(std::string_view line) {
  const size_t first = line.find(' ');
  const size_t last = line.rfind(' ');
  const std::string_view version = last == first ? "" : line.substr(last + 1);
  if (!version.starts_with("HTTP/") || !IsText(line)) {
    return Fail(400, "malformed HTTP request");
  }
  message_.method = line.substr(0, first);
  if (version != "HTTP/1.1" && version != "HTTP/1.0") {
    return Fail(505, "only HTTP 1.0 and 1.1 are supported");
  }
  const std::string_view target = line.substr(first + 1, last - first - 1);
  if (!IsToken(message_.method) || target.empty() || target.find_first_of(" \t") != target.npos) {
    return Fail(400, "malformed HTTP request");
  }
  if (target.size() > limits_.target_bytes) {
    return Fail(414, fmt::format("the path has more than {} bytes", limits_.target_bytes));
  }
  message_.keep_alive = version == "HTTP/1.1";
  message_.takes_chunks = message_.keep_alive;
  phase_ = Phase::kHeader;
  OnTarget(target);
}

void RequestReader::OnTarget(std::string_view target) {
  // Without what follows it, the target would name another key.
  if (target.find('#') != target.npos) {
    return Fail(400, "a request target cannot have a fragment: write # as %23");
  }
  if (target.starts_with('/') || (target == "*" && message_.method == "OPTIONS")) {
    message_.target = target;
    return;
  }
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (!EqualsIgnoreCase(target.substr(0, scheme.size()), scheme)) continue;
    target.remove_prefix(scheme.size());
    authority_ = target.substr(0, target.find_first_of("/?"));
    target.remove_prefix(authority_.size());
    message_.target = fmt::format("{}{}", target.starts_with('/') ? "" : "/", target);
    break;
  }
  if (authority_.empty() || authority_.starts_with(':') || !IsAuthority(authority_)) {
    Fail(400, "the request target must be a path, or an http URL with a host and without a user");
  }
}

void RequestReader::OnHeader(std::string_view line) {
  if (!IsField(line)) return Fail(400, "a header is malformed");
  const size_t colon = line.find(':');
  if (message_.headers.size() >= limits_.headers) {
    return Fail(431, fmt::format("there are more than {} headers", limits_.headers));
  }
  message_.headers.emplace_back(absl::AsciiStrToLower(ToAbsl(line.substr(0, colon))),
                                Trim(line.substr(colon + 1)));
}

void RequestReader::OnHeadersEnd() {
  CheckHost();
  if (error_.has_value()) return;
  for (const std::string& option : message_.HeaderList("connection")) {
    if (option == "close") message_.keep_alive = false;
  }
  for (const std::string& expectation : message_.HeaderList("expect")) {
    if (expectation != "100-continue")
      return Fail(417, "the only supported Expect is 100-continue");
  }
  if (message_.Header("transfer-encoding").has_value()) return ExpectChunks();
  const std::optional<std::string_view> length = message_.Header("content-length");
  for (const auto& [name, value] : message_.headers) {
    if (name == "content-length" && value != length) {
      return Fail(400, "there are two Content-Lengths");
    }
  }
  const std::optional<size_t> size = ToSize(length.value_or("0"), 10);
  if (!size.has_value()) return Fail(400, "Content-Length is not a number");
  ExpectBytes(*size, Phase::kBody);
}

void RequestReader::CheckHost() {
  std::string* host = nullptr;
  for (auto& [name, value] : message_.headers) {
    if (name != "host") continue;
    if (host != nullptr) return Fail(400, "there are two Host headers");
    if (!IsAuthority(value))
      return Fail(400, "the Host header is not a host with an optional port");
    host = &value;
  }
  if (host == nullptr && message_.takes_chunks) return Fail(400, "HTTP/1.1 requires a Host header");
  if (authority_.empty()) return;
  if (host == nullptr) host = &message_.headers.emplace_back("host", "").second;
  *host = std::exchange(authority_, {});
}

void RequestReader::ExpectChunks() {
  if (!message_.takes_chunks) return Fail(400, "HTTP/1.0 has no Transfer-Encoding");
  if (message_.Header("content-length").has_value()) {
    return Fail(400, "both Content-Length and Transfer-Encoding are set");
  }
  const std::vector<std::string> codings = message_.HeaderList("transfer-encoding");
  const bool is_framed = !codings.empty() && codings.back() == "chunked";
  if (!is_framed || codings.size() > 1) {
    return Fail(is_framed ? 501 : 400, "the only supported Transfer-Encoding is chunked");
  }
  phase_ = Phase::kChunkSize;
}

void RequestReader::OnChunkSize(std::string_view line) {
  if (!IsText(line)) return Fail(400, "the line of a chunk size has a control character");
  const std::string_view digits = line.substr(0, line.find(';'));
  const std::optional<size_t> size =
      ToSize(digits.substr(0, digits.find_last_not_of(" \t") + 1), 16);
  if (!size.has_value()) return Fail(400, "the chunk size is not a number");
  if (*size == 0) {
    phase_ = Phase::kTrailer;
    return;
  }
  // A line for each chunk says nothing of the headers' size.
  header_bytes_ = 0;
  ExpectBytes(*size, Phase::kChunk);
}

void RequestReader::ExpectBytes(size_t size, Phase phase) {
  missing_ = size;
  phase_ = phase;
  CheckBodySize();
}

void RequestReader::LimitBody(size_t bytes) {
  body_limit_ = bytes;
  CheckBodySize();
}

void RequestReader::CheckBodySize() {
  if (missing_ <= body_limit_ && message_.body.size() <= body_limit_ - missing_) return;
  Fail(413, fmt::format("the body has more than {} bytes", body_limit_));
}

void RequestReader::TakeBodyBytes() {
  const size_t size = std::min(missing_, buffer_.size() - at_);
  message_.body.append(buffer_, at_, size);
  at_ += size;
  missing_ -= size;
}

void RequestReader::Fail(int status, std::string message) {
  error_ = Error{status, std::move(message)};
}

bool RequestReader::AwaitsContinue() const {
  return state() == State::kBody && message_.takes_chunks && buffer_.empty() &&
         message_.body.empty() &&
         EqualsIgnoreCase(message_.Header("expect").value_or(""), "100-continue");
}

Message RequestReader::Take() {
  CHECK(state() == State::kWhole);
  Message message = std::exchange(message_, {});
  phase_ = Phase::kRequestLine;
  header_bytes_ = 0;
  body_limit_ = limits_.body_bytes;
  Advance();
  return message;
}

}  // namespace flotilla::http
