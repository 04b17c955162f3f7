#include "common/http/encoding.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/env/clock.h"

namespace flotilla::http {
namespace {

// Enough for most heads, so that a response takes one allocation.
constexpr size_t kUsualHeadBytes = 256;

const char* ReasonOf(int status) {
  constexpr std::pair<int, const char*> kReasons[] = {{200, "OK"},
                                                      {201, "Created"},
                                                      {202, "Accepted"},
                                                      {204, "No Content"},
                                                      {304, "Not Modified"},
                                                      {307, "Temporary Redirect"},
                                                      {308, "Permanent Redirect"},
                                                      {400, "Bad Request"},
                                                      {401, "Unauthorized"},
                                                      {403, "Forbidden"},
                                                      {404, "Not Found"},
                                                      {405, "Method Not Allowed"},
                                                      {408, "Request Timeout"},
                                                      {409, "Conflict"},
                                                      {410, "Gone"},
                                                      {412, "Precondition Failed"},
                                                      {413, "Payload Too Large"},
                                                      {414, "URI Too Long"},
                                                      {415, "Unsupported Media Type"},
                                                      {417, "Expectation Failed"},
                                                      {421, "Misdirected Request"},
                                                      {422, "Unprocessable Content"},
                                                      {429, "Too Many Requests"},
                                                      {431, "Request Header Fields Too Large"},
                                                      {500, "Internal Server Error"},
                                                      {501, "Not Implemented"},
                                                      {503, "Service Unavailable"},
                                                      {504, "Gateway Timeout"},
                                                      {505, "HTTP Version Not Supported"}};
  const auto* const found = std::find_if(std::begin(kReasons), std::end(kReasons),
                                         [&](const auto& each) { return each.first == status; });
  return found == std::end(kReasons) ? "Unknown" : found->second;
}

void AppendHeader(std::string& text, std::string_view name, std::string_view value) {
  const auto is_line_break = [](char c) { return c == '\r' || c == '\n'; };
  if (std::any_of(value.begin(), value.end(), is_line_break)) return;
  text.append(name).append(": ").append(value).append("\r\n");
}

// Up to the header that frames the body.
void AppendHead(std::string& text, const Response& response, const Message& request,
                std::string_view fixed_headers) {
  text.append("HTTP/1.1 ").append(std::to_string(response.status)).append(" ");
  text.append(ReasonOf(response.status)).append("\r\n");
  AppendHeader(text, "Date", HttpDate(env::SystemClock().WallMillis()));
  if (!response.content_type.empty()) AppendHeader(text, "Content-Type", response.content_type);
  for (const auto& [name, value] : response.headers) AppendHeader(text, name, value);
  text.append(fixed_headers);
  if (!request.keep_alive) text.append("Connection: close\r\n");
}

}  // namespace

std::string EncodeResponse(const Response& response, const Message& request,
                           std::string_view fixed_headers) {
  std::string text;
  text.reserve(kUsualHeadBytes + fixed_headers.size() + response.body.size());
  AppendHead(text, response, request, fixed_headers);
  const bool has_body = response.status != 204 && response.status != 304;
  if (has_body) AppendHeader(text, "Content-Length", std::to_string(response.body.size()));
  text.append("\r\n");
  if (has_body && request.method != "HEAD") text.append(response.body);
  return text;
}

std::string EncodeStreamHead(const Response& response, const Message& request,
                             std::string_view fixed_headers) {
  std::string text;
  AppendHead(text, response, request, fixed_headers);
  // Otherwise nginx holds the pieces back.
  AppendHeader(text, "X-Accel-Buffering", "no");
  if (request.takes_chunks) AppendHeader(text, "Transfer-Encoding", "chunked");
  text.append("\r\n");
  return text;
}

std::string EncodeStreamPiece(std::string_view bytes, const Message& request) {
  if (bytes.empty() || !request.takes_chunks) return std::string(bytes);
  return fmt::format("{:x}\r\n{}\r\n", bytes.size(), bytes);
}

std::string EncodeStreamEnd(const Message& request) {
  return request.takes_chunks ? "0\r\n\r\n" : "";
}

std::string HttpDate(int64_t unix_ms) {
  namespace chrono = std::chrono;
  constexpr std::string_view kDays = "SunMonTueWedThuFriSat";
  constexpr std::string_view kMonths = "JanFebMarAprMayJunJulAugSepOctNovDec";
  const chrono::sys_seconds time(chrono::seconds(unix_ms / 1000));
  const chrono::sys_days day = chrono::floor<chrono::days>(time);
  const chrono::year_month_day date(day);
  const size_t weekday = chrono::weekday(day).c_encoding();
  const size_t month = static_cast<unsigned>(date.month()) - 1;
  const int64_t seconds = (time - day).count();
  return fmt::format("{}, {:02} {} {} {:02}:{:02}:{:02} GMT", kDays.substr(3 * weekday, 3),
                     static_cast<unsigned>(date.day()), kMonths.substr(3 * month, 3),
                     static_cast<int>(date.year()), seconds / 3600, seconds / 60 % 60,
                     seconds % 60);
}

}  // namespace flotilla::http
