// A Location in S3, with libcurl. Requests are signed here, because the signatures of libcurl
// depend on its version: that of Debian 13 gets listings wrong.
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <pugixml.hpp>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/time/time.h"
#include "client/backup/cipher.h"
#include "client/backup/location.h"
#include "client/backup/s3/aws_credentials.h"
#include "client/backup/s3/interruption.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/curl/client.h"
#include "common/env/clock.h"
#include "common/env/random.h"
#include "common/http/url.h"

namespace flotilla::backup {
namespace {

// The wait doubles with each attempt.
constexpr env::Duration kFirstWait = std::chrono::milliseconds(100);
constexpr env::Duration kLongestWait = std::chrono::seconds(5);
// For so long a request is repeated. An endpoint that has never responded is more likely mistyped.
constexpr env::Duration kPatience = std::chrono::minutes(15);
constexpr env::Duration kPatienceWithoutResponse = std::chrono::seconds(10);
constexpr env::Duration kReportDelayAfter = std::chrono::seconds(5);
constexpr env::Duration kDelayReportInterval = std::chrono::minutes(1);
constexpr uint64_t kMaxXmlBytes = 16 * kMiB;

struct S3Settings {
  // s3://BUCKET/, for messages.
  std::string name;
  // The bucket's URL, without a slash at its end.
  std::string url;
  // Empty, or it ends with a slash.
  std::string prefix;
  std::string region;
  std::function<void(const std::string&)> on_delay;
};

std::string Hmac(const std::string& key, std::string_view text) {
  std::string digest(32, '\0');
  CHECK(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
             reinterpret_cast<const unsigned char*>(text.data()), text.size(),
             reinterpret_cast<unsigned char*>(digest.data()), nullptr) != nullptr);
  return digest;
}

// A bucket with Object Lock refuses uploads without it.
std::string ContentMd5(std::string_view body) {
  std::string digest(16, '\0');
  CHECK(EVP_Digest(body.data(), body.size(), reinterpret_cast<unsigned char*>(digest.data()),
                   nullptr, EVP_md5(), nullptr) == 1);
  return absl::Base64Escape(digest);
}

// Adds the headers of AWS's signature version 4. `key` and `query` are encoded, and the parameters
// are sorted. `headers` has the hash of the body.
void Sign(const S3Settings& settings, const AwsKeys& keys, std::string_view method,
          std::string_view key, std::string_view query, curl::Headers& headers) {
  const std::string address = settings.url.substr(settings.url.find("://") + 3) + '/';
  const size_t slash = address.find('/');
  const std::string time = absl::FormatTime(
      "%Y%m%dT%H%M%SZ", absl::FromUnixMillis(env::SystemClock().WallMillis()), absl::UTCTimeZone());
  headers["host"] = address.substr(0, slash);
  headers["x-amz-date"] = time;
  if (!keys.session_token.empty()) headers["x-amz-security-token"] = keys.session_token;
  std::string lines;
  std::string names;
  for (const auto& [name, value] : headers) {
    lines += fmt::format("{}:{}\n", name, value);
    names += (names.empty() ? "" : ";") + name;
  }
  const std::string request =
      fmt::format("{}\n{}{}\n{}\n{}\n{}\n{}", method, address.substr(slash), key, query, lines,
                  names, headers["x-amz-content-sha256"]);
  const std::string date = time.substr(0, 8);
  const std::string scope = fmt::format("{}/{}/s3/aws4_request", date, settings.region);
  const std::string secret =
      Hmac(Hmac(Hmac(Hmac("AWS4" + keys.secret_key, date), settings.region), "s3"), "aws4_request");
  const std::string signature =
      Hmac(secret, fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, scope, Sha256Hex(request)));
  headers["authorization"] =
      fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                  keys.access_key, scope, names, absl::BytesToHexString(signature));
}

struct Verdict {
  absl::Status status;
  // Other credentials may be accepted.
  bool blames_keys = false;
  bool have_keys_expired = false;
};

Verdict JudgeResponse(const curl::Response& response) {
  if (response.status / 100 == 2) return {};
  pugi::xml_document document;
  document.load_buffer(response.body.data(), response.body.size());
  const std::string code = document.child("Error").child_value("Code");
  const std::string text = fmt::format("status {} {} {:.300}", response.status, code,
                                       document.child("Error").child_value("Message"));
  if (response.status == 412) return {absl::AlreadyExistsError(text)};
  if (response.status == 404 && code != "NoSuchBucket") return {absl::NotFoundError(text)};
  if (response.status == 501 || code == "NotImplemented") return {absl::UnimplementedError(text)};
  const bool may_pass = (response.status >= 500 && response.status != 507) ||
                        response.status == 408 || response.status == 429 ||
                        code == "RequestTimeout" || code == "ConditionalRequestConflict";
  if (may_pass) return {absl::UnavailableError(text)};
  if (response.status >= 404) return {absl::FailedPreconditionError(text)};
  const bool has_expired = code == "ExpiredToken" || code == "TokenRefreshRequired";
  return {absl::FailedPreconditionError(
              text +
              "; check AWS_ACCESS_KEY_ID or AWS_PROFILE, AWS_REGION and AWS_S3_ADDRESSING_STYLE"),
          has_expired || code == "InvalidToken" || response.status == 403, has_expired};
}

// The bucket's URL. Amazon's certificates do not cover a bucket with a dot in the host's name.
absl::StatusOr<std::string> UrlOfBucket(const std::string& bucket, const AwsSettings& aws) {
  ASSIGN_OR_RETURN(std::string url, aws.EndpointOf("S3"));
  std::string style = aws.Get({"AWS_S3_ADDRESSING_STYLE"}, "s3.addressing_style");
  if (style.empty() || style == "auto") {
    style = url.empty() && bucket.find('.') == bucket.npos ? "virtual" : "path";
  }
  if (url.empty()) url = fmt::format("https://s3.{}.amazonaws.com", aws.region());
  if (style == "path") return url + '/' + bucket;
  if (style == "virtual") return url.insert(url.find("://") + 3, bucket + '.');
  return absl::InvalidArgumentError(
      fmt::format("the addressing style of S3 is {}; use virtual, path or auto", style));
}

class S3 final : public Location {
 public:
  S3(S3Settings settings, const AwsSettings& aws)
      : settings_(std::move(settings)),
        http_(
            {.ca_file = aws.Get({"AWS_CA_BUNDLE"}, "ca_bundle"),
             .advice = "check AWS_ENDPOINT_URL and AWS_CA_BUNDLE",
             .must_abort = [this](env::Instant began) { return interruption_.MustAbort(began); }}),
        credentials_(aws, &http_, &interruption_) {}

  absl::Status Put(const std::string& path, std::string_view data, IfExists if_exists) override {
    Request request{"PUT", settings_.prefix + path, "", data};
    if (if_exists == IfExists::kReplace) return Send(request).status();
    // Some services refuse a conditional write, and others ignore its condition. They get only this
    // check, which is not atomic.
    if (absl::Status found = Compare(path, data); !absl::IsNotFound(found)) return found;
    request.must_be_new = has_conditional_writes_;
    absl::Status status = Send(request).status();
    if (absl::IsUnimplemented(status) && std::exchange(request.must_be_new, false)) {
      has_conditional_writes_ = false;
      return Send(request).status();
    }
    if (!absl::IsAlreadyExists(status)) return status;
    // An attempt whose response was lost may have written it.
    const absl::Status found = Compare(path, data);
    return absl::IsNotFound(found) ? status : found;
  }

  absl::StatusOr<std::string> Get(const std::string& path, uint64_t max_bytes) override {
    return Send({.method = "GET", .key = settings_.prefix + path, .max_bytes = max_bytes});
  }

  absl::Status Delete(const std::string& path) override {
    absl::Status status = Send({"DELETE", settings_.prefix + path}).status();
    return absl::IsNotFound(status) ? absl::OkStatus() : status;
  }

  absl::StatusOr<std::vector<std::string>> Folders() override {
    std::vector<std::string> folders;
    RETURN_IF_ERROR(List(
        settings_.prefix, "CommonPrefixes", "Prefix",
        [&](std::string_view name, pugi::xml_node) { folders.emplace_back(Trimmed(name, "/")); }));
    return folders;
  }

  absl::StatusOr<Sizes> FilesIn(const std::string& folder) override {
    Sizes sizes;
    RETURN_IF_ERROR(List(settings_.prefix + folder + '/', "Contents", "Key",
                         [&](std::string_view name, pugi::xml_node file) {
                           if (!name.empty())
                             sizes.emplace(name, file.child("Size").text().as_ullong());
                         }));
    return sizes;
  }

  absl::Status CheckExclusiveWrites() override {
    // The file stays, so that processes that check at the same time do not disturb each other.
    const Request probe{.method = "PUT",
                        .key = settings_.prefix + "checks/conditional-writes",
                        .body = "A log has checked that this file cannot be written twice.\n",
                        .must_be_new = true};
    absl::Status status = Send(probe).status();
    if (status.ok()) status = Send(probe).status();
    if (absl::IsAlreadyExists(status)) return absl::OkStatus();
    if (!absl::IsUnimplemented(status)) RETURN_IF_ERROR(status);
    return absl::FailedPreconditionError(fmt::format(
        "the service of {} {} conditional writes (If-None-Match), so a late upload could break a "
        "log; keep the log on another service or in a directory, or make only backups here",
        settings_.name, status.ok() ? "ignores" : "refuses"));
  }

  void Interrupt() override { interruption_.Interrupt(); }

 private:
  struct Request {
    std::string method;
    std::string key;
    std::string query = {};
    std::string_view body = {};
    bool must_be_new = false;
    uint64_t max_bytes = kMaxXmlBytes;
  };

  // OK if the file has these bytes, and AlreadyExists if it has others.
  absl::Status Compare(const std::string& path, std::string_view data) {
    const absl::StatusOr<std::string> stored = Get(path, data.size());
    if (!stored.ok() && !absl::IsDataLoss(stored.status())) return stored.status();
    if (stored.ok() && *stored == data) return absl::OkStatus();
    return absl::AlreadyExistsError(
        fmt::format("{}{}{} exists", settings_.name, settings_.prefix, path));
  }

  // Calls `visit` with each `element`, and with its `field` without `prefix`.
  template <typename Visit>
  absl::Status List(const std::string& prefix, const char* element, const char* field,
                    Visit visit) {
    for (std::string token;;) {
      const std::string query =
          (token.empty() ? "" : fmt::format("continuation-token={}&", http::PercentEncode(token))) +
          "delimiter=%2F&list-type=2&prefix=" + http::PercentEncode(prefix);
      ASSIGN_OR_RETURN(const std::string xml, Send({"GET", "", query}));
      pugi::xml_document document;
      const bool is_xml = document.load_buffer(xml.data(), xml.size());
      const pugi::xml_node page = document.child("ListBucketResult");
      const bool has_more = page.child("IsTruncated").text().as_bool();
      const std::string next = page.child_value("NextContinuationToken");
      if (!is_xml || page.empty() || (has_more && (next.empty() || next == token))) {
        return absl::UnavailableError(fmt::format("{}: the listing is malformed", settings_.name));
      }
      for (const pugi::xml_node item : page.children(element)) {
        const std::string_view name = item.child_value(field);
        if (name.starts_with(prefix)) visit(name.substr(prefix.size()), item);
      }
      if (!has_more) return absl::OkStatus();
      token = next;
    }
  }

  absl::StatusOr<std::string> Send(const Request& request) {
    curl::Headers headers{{"x-amz-content-sha256", Sha256Hex(request.body)}};
    if (request.method == "PUT") {
      headers["content-type"] = "application/octet-stream";
      headers["content-md5"] = ContentMd5(request.body);
    }
    if (request.must_be_new) headers["if-none-match"] = "*";
    const env::Instant began = env::SystemClock().Now();
    env::Duration wait = kFirstWait;
    bool has_renewed_keys = false;
    for (int attempt = 1;; ++attempt, wait = std::min(2 * wait, kLongestWait)) {
      absl::StatusOr<std::string> body = Attempt(request, headers, has_renewed_keys);
      if (body.ok()) return body;
      const std::string text = fmt::format("{} {}{}: {}", request.method, settings_.name,
                                           request.key, FromAbsl(body.status().message()));
      const env::Duration waited = env::SystemClock().Now() - began;
      if (!absl::IsUnavailable(body.status()) ||
          (attempt > 1 && waited >= (has_responded_ ? kPatience : kPatienceWithoutResponse))) {
        return absl::Status(body.status().code(),
                            attempt > 1 ? fmt::format("{} ({} attempts)", text, attempt) : text);
      }
      if (waited >= kReportDelayAfter && has_responded_) ReportDelay(text);
      // Requests that have failed together do not return together.
      const env::Duration jitter(env::Random::SystemSeed() % (wait / 2).count());
      if (!interruption_.Pause(wait - jitter))
        return absl::CancelledError("interrupted during " + text);
    }
  }

  void ReportDelay(const std::string& text) {
    const env::Instant now = env::SystemClock().Now();
    env::Instant due = next_report_;
    if (now < due || !next_report_.compare_exchange_strong(due, now + kDelayReportInterval)) return;
    settings_.on_delay(
        fmt::format("waiting for up to {} minutes: {}", kPatience / std::chrono::minutes(1), text));
  }

  absl::StatusOr<std::string> Attempt(const Request& request, curl::Headers headers,
                                      bool& has_renewed_keys) {
    ASSIGN_OR_RETURN(const AwsKeys keys, credentials_.Get());
    const std::string key = http::PercentEncode(request.key, "/");
    Sign(settings_, keys, request.method, key, request.query, headers);
    const std::string url = fmt::format("{}/{}{}{}", settings_.url, key,
                                        request.query.empty() ? "" : "?", request.query);
    // An error has a body too.
    const uint64_t max_bytes = std::max<uint64_t>(request.max_bytes, 64 * kKiB);
    ASSIGN_OR_RETURN(curl::Response response, http_.Send({request.method, url, std::move(headers),
                                                          request.body, max_bytes}));
    has_responded_ = true;
    const Verdict verdict = JudgeResponse(response);
    if (verdict.blames_keys && credentials_.Discard(keys)) {
      // The program that renews a file of credentials may be late, so a running command waits.
      const bool waits = verdict.have_keys_expired && has_succeeded_;
      if (!std::exchange(has_renewed_keys, true) || waits) {
        return absl::UnavailableError(verdict.status.message());
      }
    }
    RETURN_IF_ERROR(verdict.status);
    has_succeeded_ = true;
    if (response.body.size() > request.max_bytes)
      return absl::DataLossError("it is larger than expected");
    return std::move(response.body);
  }

  const S3Settings settings_;
  Interruption interruption_;
  curl::Client http_;
  AwsCredentials credentials_;
  std::atomic<bool> has_responded_ = false;
  std::atomic<bool> has_succeeded_ = false;
  std::atomic<bool> has_conditional_writes_ = true;
  std::atomic<env::Instant> next_report_ = env::Instant();
};

}  // namespace

absl::StatusOr<std::unique_ptr<Location>> OpenS3(std::string_view url, env::FileSystem* files,
                                                 const GetVariable& variable,
                                                 std::function<void(const std::string&)> on_delay) {
  const std::string_view path = url.substr(std::string_view("s3://").size());
  const std::string bucket(path.substr(0, path.find('/')));
  if (bucket.empty() || http::PercentEncode(bucket) != bucket) {
    return absl::InvalidArgumentError("a location in S3 is written s3://BUCKET/PREFIX");
  }
  ASSIGN_OR_RETURN(const AwsSettings aws, AwsSettings::Load(files, variable));
  S3Settings settings{.name = fmt::format("s3://{}/", bucket),
                      .url = "",
                      .prefix = std::string(Trimmed(path.substr(bucket.size()), "/")),
                      .region = aws.region(),
                      .on_delay = std::move(on_delay)};
  if (!settings.prefix.empty()) settings.prefix += '/';
  ASSIGN_OR_RETURN(settings.url, UrlOfBucket(bucket, aws));
  return std::make_unique<S3>(std::move(settings), aws);
}

}  // namespace flotilla::backup
