#include "client/backup/s3/aws_credentials.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>
#include <pugixml.hpp>

#include "absl/strings/ascii.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/env/child_process.h"
#include "common/http/url.h"

namespace flotilla::backup {
namespace {

constexpr uint64_t kMaxCredentialsBytes = 64 * kKiB;
constexpr std::chrono::seconds kProcessTime{60};

// The keys become headers, so they may have no control characters. `expiry` may be empty.
absl::StatusOr<AwsKeys> Checked(AwsKeys keys, const std::string& expiry, std::string_view source) {
  const std::string all = keys.access_key + keys.secret_key + keys.session_token;
  if (keys.access_key.empty() || keys.secret_key.empty() ||
      std::ranges::any_of(all, absl::ascii_iscntrl)) {
    return absl::FailedPreconditionError(
        fmt::format("{} lacks a usable access key or secret key", source));
  }
  if (!expiry.empty() && !absl::ParseTime(absl::RFC3339_full, expiry, &keys.expiry, nullptr)) {
    return absl::FailedPreconditionError(
        fmt::format("{} has an Expiration that is not like 2027-01-05T14:03:20Z", source));
  }
  return keys;
}

absl::StatusOr<std::string> OutputOfProcess(const std::string& command,
                                            const Interruption& interruption) {
  const env::Instant began = env::SystemClock().Now();
  absl::StatusOr<std::string> output = env::RunCommand(
      command, {kProcessTime, kMaxCredentialsBytes}, [&] { return interruption.MustAbort(began); });
  if (output.ok() || absl::IsCancelled(output.status())) return output;
  return absl::FailedPreconditionError(
      fmt::format("credential_process has failed: {}", FromAbsl(output.status().message())));
}

absl::StatusOr<AwsKeys> KeysFromProcess(const std::string& command,
                                        const Interruption& interruption) {
  ASSIGN_OR_RETURN(const std::string output, OutputOfProcess(command, interruption));
  const auto json = nlohmann::json::parse(output, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object() || !json.contains("Version") || json["Version"] != 1) {
    return absl::FailedPreconditionError(
        "credential_process must print a JSON object with \"Version\": 1");
  }
  const auto text = [&json](const char* name) {
    return json.contains(name) && json[name].is_string() ? json[name].get<std::string>() : "";
  };
  return Checked({text("AccessKeyId"), text("SecretAccessKey"), text("SessionToken")},
                 text("Expiration"), "the output of credential_process");
}

// The file is read each time, because its writer renews the token too.
absl::StatusOr<AwsKeys> KeysFromWebIdentity(const AwsSettings& settings, const std::string& path,
                                            curl::Client& client) {
  const std::string role = settings.Get({"AWS_ROLE_ARN"}, "role_arn");
  if (role.empty()) return absl::FailedPreconditionError("a web identity token needs AWS_ROLE_ARN");
  const absl::StatusOr<std::string> token = settings.ReadFile(path);
  if (!token.ok()) return absl::FailedPreconditionError(token.status().message());
  ASSIGN_OR_RETURN(std::string url, settings.EndpointOf("STS"));
  if (url.empty()) url = fmt::format("https://sts.{}.amazonaws.com", settings.region());
  const std::string session = settings.Get({"AWS_ROLE_SESSION_NAME"}, "role_session_name");
  const std::string form = fmt::format(
      "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName={}&"
      "WebIdentityToken={}",
      http::PercentEncode(role), http::PercentEncode(session.empty() ? "flotilla" : session),
      http::PercentEncode(Trimmed(*token, " \t\r\n")));
  const absl::StatusOr<curl::Response> response =
      client.Send({"POST",
                   url + '/',
                   {{"content-type", "application/x-www-form-urlencoded"}},
                   form,
                   kMaxCredentialsBytes});
  if (!response.ok()) {
    return absl::Status(response.status().code(),
                        fmt::format("{}: {}", url, FromAbsl(response.status().message())));
  }
  pugi::xml_document document;
  document.load_buffer(response->body.data(), response->body.size());
  if (response->status != 200) {
    const pugi::xml_node error = document.child("ErrorResponse").child("Error");
    const std::string_view code = error.child_value("Code");
    const bool may_pass =
        response->status >= 500 || code == "Throttling" || code == "IDPCommunicationError";
    return absl::Status(
        may_pass ? absl::StatusCode::kUnavailable : absl::StatusCode::kFailedPrecondition,
        fmt::format("{} has refused the web identity token: status {} {} {:.300}", url,
                    response->status, code, error.child_value("Message")));
  }
  const pugi::xml_node keys = document.first_element_by_path(
      "AssumeRoleWithWebIdentityResponse/AssumeRoleWithWebIdentityResult/Credentials");
  return Checked({keys.child_value("AccessKeyId"), keys.child_value("SecretAccessKey"),
                  keys.child_value("SessionToken")},
                 keys.child_value("Expiration"), "the response of " + url);
}

}  // namespace

absl::StatusOr<AwsKeys> AwsCredentials::Fetch() const {
  ASSIGN_OR_RETURN(const AwsSettings now, settings_.Reload());
  if (const std::string key = now.Get({"AWS_ACCESS_KEY_ID"}); !key.empty()) {
    return Checked({key, now.Get({"AWS_SECRET_ACCESS_KEY"}), now.Get({"AWS_SESSION_TOKEN"})}, "",
                   "the pair of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  }
  const std::string token = now.Get({"AWS_WEB_IDENTITY_TOKEN_FILE"}, "web_identity_token_file");
  if (!token.empty()) return KeysFromWebIdentity(now, token, http_);
  for (const char* setting : {"role_arn", "sso_session", "sso_start_url"}) {
    if (now.Get({}, setting).empty()) continue;
    return absl::FailedPreconditionError(fmt::format(
        "profile {0} has {1}, which is not supported; use another profile with `credential_process "
        "= aws configure export-credentials --profile {0}`",
        now.profile_name(), setting));
  }
  if (const std::string key = now.Get({}, "aws_access_key_id"); !key.empty()) {
    return Checked({key, now.Get({}, "aws_secret_access_key"), now.Get({}, "aws_session_token")},
                   "", "profile " + now.profile_name());
  }
  const std::string command = now.Get({}, "credential_process");
  if (!command.empty()) return KeysFromProcess(command, interruption_);
  return absl::FailedPreconditionError(
      "S3 needs the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a readable profile with "
      "keys or a credential_process, or AWS_WEB_IDENTITY_TOKEN_FILE; for another service than "
      "Amazon's, also set AWS_ENDPOINT_URL");
}

absl::StatusOr<AwsKeys> AwsCredentials::Get() {
  // The other requests wait meanwhile, because they need the same keys.
  MutexLock lock(mutex_);
  const absl::Time now = absl::FromUnixMillis(env::SystemClock().WallMillis());
  if (keys_.has_value() && now < renew_at_) return *keys_;
  absl::StatusOr<AwsKeys> fetched = Fetch();
  if (fetched.ok()) {
    keys_ = *fetched;
    // Keys that last less than ten minutes are renewed after half of their time.
    renew_at_ = std::max(keys_->expiry - absl::Minutes(5), now + (keys_->expiry - now) / 2);
    return fetched;
  }
  if (!keys_.has_value() || absl::IsCancelled(fetched.status())) return fetched;
  if (now >= keys_->expiry) return absl::UnavailableError(fetched.status().message());
  renew_at_ = std::min(now + absl::Seconds(10), keys_->expiry);
  return *keys_;
}

bool AwsCredentials::Discard(const AwsKeys& refused) {
  MutexLock lock(mutex_);
  if (keys_ == refused) renew_at_ = absl::InfinitePast();
  return settings_.Get({"AWS_ACCESS_KEY_ID"}).empty();
}

}  // namespace flotilla::backup
