// A Location in S3, with libcurl. Requests are signed here, because the signatures of libcurl
// depend on its version: that of Debian 13 gets listings wrong.
#include <curl/curl.h>
#include <openssl/hmac.h>
#include <spdlog/fmt/fmt.h>

#include <chrono>
#include <pugixml.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/time/time.h"
#include "client/backup/cipher.h"
#include "client/backup/location.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/mutex.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/env/clock.h"

namespace flotilla::backup {
namespace {

constexpr int kAttempts = 8;
// Doubled for each attempt, so that all waits take 13 s.
constexpr std::chrono::milliseconds kFirstWait{100};
constexpr long kStallSeconds = 20;
constexpr uint64_t kMaxXmlBytes = 16 * kMiB;

struct S3Settings {
  // s3://BUCKET/, for messages.
  std::string name;
  // The bucket's URL, without a slash at its end.
  std::string url;
  // Empty, or it ends with a slash.
  std::string prefix;
  std::string region;
  std::string access_key;
  std::string secret_key;
  std::string session_token;
  std::string ca_file;
};

std::string UriEncoded(std::string_view text, std::string_view kept) {
  std::string encoded;
  for (const char c : text) {
    const bool is_plain = absl::ascii_isalnum(c) || c == '-' || c == '.' || c == '_' || c == '~' ||
                          kept.find(c) != kept.npos;
    encoded += is_plain ? std::string(1, c) : fmt::format("%{:02X}", static_cast<uint8_t>(c));
  }
  return encoded;
}

std::string Hmac(const std::string& key, std::string_view text) {
  std::string digest(32, '\0');
  CHECK(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
             reinterpret_cast<const unsigned char*>(text.data()), text.size(),
             reinterpret_cast<unsigned char*>(digest.data()), nullptr) != nullptr);
  return digest;
}

// By their names in lower case.
using Headers = std::map<std::string, std::string>;

// Adds the headers of AWS's signature version 4. `key` and `query` are encoded, and the parameters
// are sorted. `hash` is that of the body.
void Sign(const S3Settings& settings, std::string_view method, std::string_view key,
          std::string_view query, const std::string& hash, Headers& headers) {
  const std::string address = settings.url.substr(settings.url.find("://") + 3) + '/';
  const size_t slash = address.find('/');
  const std::string time = absl::FormatTime(
      "%Y%m%dT%H%M%SZ", absl::FromUnixMillis(env::SystemClock().WallMillis()), absl::UTCTimeZone());
  headers["host"] = address.substr(0, slash);
  headers["x-amz-content-sha256"] = hash;
  headers["x-amz-date"] = time;
  if (!settings.session_token.empty()) headers["x-amz-security-token"] = settings.session_token;
  std::string lines;
  std::string names;
  for (const auto& [name, value] : headers) {
    lines += fmt::format("{}:{}\n", name, value);
    names += (names.empty() ? "" : ";") + name;
  }
  const std::string request = fmt::format("{}\n{}{}\n{}\n{}\n{}\n{}", method, address.substr(slash),
                                          key, query, lines, names, hash);
  const std::string date = time.substr(0, 8);
  const std::string scope = fmt::format("{}/{}/s3/aws4_request", date, settings.region);
  const std::string secret = Hmac(
      Hmac(Hmac(Hmac("AWS4" + settings.secret_key, date), settings.region), "s3"), "aws4_request");
  const std::string signature =
      Hmac(secret, fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, scope, Sha256Hex(request)));
  headers["authorization"] =
      fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                  settings.access_key, scope, names, absl::BytesToHexString(signature));
}

class S3 final : public Location {
 public:
  explicit S3(S3Settings settings) : settings_(std::move(settings)) {
    curl_global_init(CURL_GLOBAL_DEFAULT);
  }

  absl::Status Put(const std::string& path, std::string_view data, IfExists if_exists) override {
    absl::Status status =
        Send({"PUT", settings_.prefix + path, "", data, if_exists == IfExists::kFail}).status();
    if (!absl::IsAlreadyExists(status)) return status;
    // An attempt whose response was lost may have written it.
    const absl::StatusOr<std::string> stored = Get(path, data.size());
    if (absl::IsUnavailable(stored.status())) return stored.status();
    return stored.value_or("") == data ? absl::OkStatus() : status;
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

 private:
  struct Request {
    std::string method;
    std::string key;
    std::string query = {};
    std::string_view body = {};
    bool must_be_new = false;
    uint64_t max_bytes = kMaxXmlBytes;
  };
  struct Response {
    uint64_t max_bytes;
    std::string body = {};
    long status = 0;
  };
  using Handle = std::unique_ptr<CURL, decltype(&curl_easy_cleanup)>;

  // Calls `visit` with each `element`, and with its `field` without `prefix`.
  template <typename Visit>
  absl::Status List(const std::string& prefix, const char* element, const char* field,
                    Visit visit) {
    for (std::string token;;) {
      const std::string query =
          (token.empty() ? "" : fmt::format("continuation-token={}&", UriEncoded(token, ""))) +
          "delimiter=%2F&list-type=2&prefix=" + UriEncoded(prefix, "");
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
    const std::string hash = Sha256Hex(request.body);
    for (int attempt = 1;; ++attempt) {
      // An error has a body too.
      Response response{std::max<uint64_t>(request.max_bytes, 64 * kKiB)};
      absl::Status status = Attempt(request, hash, response);
      if (status.ok()) status = Judge(response);
      if (status.ok() && response.body.size() <= request.max_bytes) return std::move(response.body);
      if (status.ok()) status = absl::DataLossError("it is larger than expected");
      if (!absl::IsUnavailable(status) || attempt == kAttempts) {
        return absl::Status(
            status.code(), fmt::format("{} {}{}: {}{}", request.method, settings_.name, request.key,
                                       FromAbsl(status.message()),
                                       attempt > 1 ? fmt::format(" ({} attempts)", attempt) : ""));
      }
      MutexLock lock(mutex_);
      never_.WaitFor(mutex_, kFirstWait * (1 << (attempt - 1)));
    }
  }

  static absl::Status Judge(const Response& response) {
    if (response.status / 100 == 2) return absl::OkStatus();
    pugi::xml_document document;
    document.load_buffer(response.body.data(), response.body.size());
    const std::string code = document.child("Error").child_value("Code");
    const std::string text = fmt::format("status {} {} {:.300}", response.status, code,
                                         document.child("Error").child_value("Message"));
    if (response.status == 412) return absl::AlreadyExistsError(text);
    if (response.status == 404 && code != "NoSuchBucket") return absl::NotFoundError(text);
    const bool may_pass =
        (response.status >= 500 && response.status != 501 && response.status != 507) ||
        response.status == 408 || response.status == 429 || code == "RequestTimeout" ||
        code == "ConditionalRequestConflict";
    if (may_pass) return absl::UnavailableError(text);
    return absl::FailedPreconditionError(
        text + (response.status < 404
                    ? "; check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION"
                    : ""));
  }

  // A handle keeps its connection open.
  Handle TakeHandle() {
    MutexLock lock(mutex_);
    if (idle_.empty()) return {curl_easy_init(), &curl_easy_cleanup};
    Handle handle = std::move(idle_.back());
    idle_.pop_back();
    curl_easy_reset(handle.get());
    return handle;
  }

  void Configure(CURL* curl, const Request& request) const {
    const std::string url = fmt::format("{}/{}{}{}", settings_.url, UriEncoded(request.key, "/"),
                                        request.query.empty() ? "" : "?", request.query);
    curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
    curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request.method.c_str());
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, kStallSeconds);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 100L);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, kStallSeconds);
    if (!settings_.ca_file.empty())
      curl_easy_setopt(curl, CURLOPT_CAINFO, settings_.ca_file.c_str());
    if (request.method != "PUT") return;
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE,
                     static_cast<curl_off_t>(request.body.size()));
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request.body.data());
  }

  absl::Status Attempt(const Request& request, const std::string& hash, Response& response) {
    Handle handle = TakeHandle();
    CURL* const curl = handle.get();
    Configure(curl, request);
    Headers fields;
    if (request.method == "PUT") fields["content-type"] = "application/octet-stream";
    if (request.must_be_new) fields["if-none-match"] = "*";
    Sign(settings_, request.method, UriEncoded(request.key, "/"), request.query, hash, fields);
    curl_slist* headers = nullptr;
    for (const auto& [name, value] : fields) {
      headers = curl_slist_append(headers, fmt::format("{}: {}", name, value).c_str());
    }
    const curl_write_callback receive = [](char* bytes, size_t, size_t size, void* context) {
      auto& to = *static_cast<Response*>(context);
      to.body.append(bytes, size);
      return to.body.size() <= to.max_bytes ? size : 0;
    };
    char detail[CURL_ERROR_SIZE] = {};
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &response);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, detail);
    const CURLcode code = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &response.status);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, nullptr);
    curl_slist_free_all(headers);
    if (code == CURLE_WRITE_ERROR) return absl::DataLossError("it is larger than expected");
    const std::string text = detail[0] != '\0' ? detail : curl_easy_strerror(code);
    if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE ||
        code == CURLE_URL_MALFORMAT) {
      return absl::FailedPreconditionError(text + "; check AWS_ENDPOINT_URL and AWS_CA_BUNDLE");
    }
    if (code != CURLE_OK) return absl::UnavailableError(text);
    MutexLock lock(mutex_);
    idle_.push_back(std::move(handle));
    return absl::OkStatus();
  }

  const S3Settings settings_;
  Mutex mutex_;
  CondVar never_;
  std::vector<Handle> idle_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

absl::StatusOr<std::unique_ptr<Location>> OpenS3(std::string_view url,
                                                 const GetVariable& variable) {
  const auto first_of = [&variable](std::initializer_list<const char*> names) {
    for (const char* name : names) {
      // A file of variables that was saved on Windows leaves a carriage return.
      std::string value(Trimmed(variable(name).value_or(""), " \t\r\n"));
      if (!value.empty()) return value;
    }
    return std::string();
  };
  const std::string_view path = url.substr(std::string_view("s3://").size());
  const std::string bucket(path.substr(0, path.find('/')));
  if (bucket.empty() || UriEncoded(bucket, "") != bucket) {
    return absl::InvalidArgumentError("a location in S3 is written s3://BUCKET/PREFIX");
  }
  S3Settings settings{
      .name = fmt::format("s3://{}/", bucket),
      .url = std::string(Trimmed(first_of({"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"}), "/")),
      .prefix = std::string(Trimmed(path.substr(bucket.size()), "/")),
      .region = first_of({"AWS_REGION", "AWS_DEFAULT_REGION"}),
      .access_key = first_of({"AWS_ACCESS_KEY_ID"}),
      .secret_key = first_of({"AWS_SECRET_ACCESS_KEY"}),
      .session_token = first_of({"AWS_SESSION_TOKEN"}),
      .ca_file = first_of({"AWS_CA_BUNDLE"})};
  if (settings.access_key.empty() || settings.secret_key.empty()) {
    return absl::FailedPreconditionError(
        "S3 needs the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and for another "
        "service than Amazon's AWS_ENDPOINT_URL");
  }
  if (!settings.prefix.empty()) settings.prefix += '/';
  if (settings.region.empty()) settings.region = "us-east-1";
  if (settings.url.empty()) {
    // Amazon's certificates do not cover a bucket with a dot in the host's name.
    settings.url = bucket.find('.') == bucket.npos
                       ? fmt::format("https://{}.s3.{}.amazonaws.com", bucket, settings.region)
                       : fmt::format("https://s3.{}.amazonaws.com/{}", settings.region, bucket);
  } else if (settings.url.starts_with("http://") || settings.url.starts_with("https://")) {
    settings.url += '/' + bucket;
  } else {
    return absl::InvalidArgumentError("AWS_ENDPOINT_URL must begin with https:// or http://");
  }
  return std::make_unique<S3>(std::move(settings));
}

}  // namespace flotilla::backup
