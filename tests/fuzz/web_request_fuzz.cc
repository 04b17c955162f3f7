// What `flotilla web` parses before a handler runs: the token file, and a request with a streamed
// body, its path, its query, its origin, its compression and its credentials.
#include <cstdint>
#include <string>

#include "client/web/access.h"
#include "client/web/router.h"
#include "client/web/tokens.h"
#include "common/base/check.h"
#include "common/http/compression.h"
#include "common/http/request_reader.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

class WebRequestTarget final : public FuzzTarget {
 public:
  WebRequestTarget() {
    CHECK_OK(tokens_.Start());
    router_.Add({.method = "PUT", .path = "/a/{id}/{key...}"}, nullptr);
  }

  void Run(std::string_view input) override {
    if (const auto tokens = web::ParseTokens(input); tokens.ok()) {
      for (const web::Token& token : *tokens)
        CHECK(web::FindToken(*tokens, token.digest) == &token);
    }
    http::RequestReader whole({.body_bytes = SIZE_MAX});
    if (whole.Append(input) != http::RequestReader::State::kWhole) return;
    const http::Message& request = whole.message();
    CHECK(StreamedBody(input) == request.body);
    CHECK(request.target.find('#') == std::string::npos);
    CHECK(request.target.starts_with('/') || request.IsServerCheck());
    CHECK(request.Header("host").has_value() || !request.takes_chunks);
    if (http::TakesGzip(request)) {
      CHECK(http::Inflate(http::Deflater().Finish(input), input.size()).value() == input);
    }
    if (http::CodingOf(request) == http::BodyCoding::kCompressed) {
      CHECK_LE(http::Inflate(request.body, 100).value_or("").size(), 100u);
    }
    for (const auto& [name, value] : router_.Find(request.method, request.RawPath()).parameters) {
      CHECK_LE(http::PercentDecode(value, false).size(), value.size());
    }
    http::CheckEscapes(request.target).IgnoreError();
    CHECK_LE(http::ParseQuery(request.RawQuery()).size(), request.RawQuery().size());
    access_.CheckHost(request, "fuzzer").IgnoreError();
    web::Route route;
    route.role = web::Role::kRead;
    CHECK(!access_.Authorize(request, "fuzzer", route).ok());
  }

  std::vector<std::string> Seeds() const override {
    const std::string packed = http::Deflater().Finish("text, text, text");
    return {
        "PUT http://a.example.org/a/1/b HTTP/1.0\r\nOrigin: http://a.example.org:81\r\n"
        "X-Forwarded-Port: 81\r\nAccept-Encoding: br, gzip;q=0.5\r\nContent-Encoding: gzip\r\n"
        "Content-Length: " +
            std::to_string(packed.size()) + "\r\n\r\n" + packed,
        "# note\r\nann read sha256:" + std::string(64, 'a') +
            "\nbob ADMIN sha256:" + std::string(64, '0'),
        "PUT /a/1/b%2f%00?q=a+b&r HTTP/1.1\r\nHost: [::1]:1\r\nAuthorization: Bearer x\r\n"
        "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n1\r\nc\r\n0\r\n\r\n",
        "GET /a/1/ HTTP/1.1\r\nHost: h\r\nOrigin: http://h\r\nCookie: a=b; "
        "flotilla_token=eA\r\n\r\n"};
  }

 private:
  static std::string StreamedBody(std::string_view input) {
    http::RequestReader reader({.body_bytes = SIZE_MAX});
    std::string body;
    for (const char& byte : input) {
      reader.Append({&byte, 1});
      body += reader.TakeBody();
    }
    return body;
  }

  const env::SystemClock clock_;
  metrics::Registry metrics_;
  web::Router router_{&metrics_};
  web::TokenWatcher tokens_{"/dev/null", &metrics_, [](const web::Tokens&) {}};
  web::Access access_{&tokens_,
                      nullptr,
                      {"example.com", "*.example.org:81"},
                      {"https://*.example.net"},
                      {nullptr, &clock_, &metrics_}};
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeWebRequestTarget() { return std::make_unique<WebRequestTarget>(); }

}  // namespace flotilla::fuzz
