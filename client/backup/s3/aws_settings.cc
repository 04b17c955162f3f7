#include "client/backup/s3/aws_settings.h"

#include <spdlog/fmt/fmt.h>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"
#include "common/base/units.h"

namespace flotilla::backup {
namespace {

// A file that was saved on Windows leaves a carriage return.
constexpr std::string_view kBlanks = " \t\r\n";

// "profile ops" for `[ profile  "ops" ]  # a comment`.
std::string SectionNameIn(std::string_view line) {
  std::string name(line.substr(1, line.find(']') - 1));
  std::erase(name, '"');
  absl::RemoveExtraAsciiWhitespace(&name);
  return name;
}

}  // namespace

absl::StatusOr<bool> ParseAwsSection(std::string text, std::string_view section,
                                     AwsProfile& profile) {
  ASSIGN_OR_RETURN(text, DecodeText(std::move(text)));
  // Text that is copied from a web page has spaces that do not break.
  absl::StrReplaceAll({{"\r\n", "\n"}, {"\r", "\n"}, {"\u00a0", " "}}, &text);
  bool is_inside = false;
  bool is_found = false;
  // The setting without a value to which further indented lines belong, and its own indentation.
  std::string parent;
  size_t parent_depth = 0;
  int number = 0;
  for (const absl::string_view whole : absl::StrSplit(text, '\n')) {
    const std::string_view line = Trimmed(FromAbsl(whole), kBlanks);
    ++number;
    if (line.empty() || line[0] == '#' || line[0] == ';') continue;
    if (line[0] == '[') {
      is_inside = SectionNameIn(line) == section;
      is_found |= is_inside;
      parent.clear();
      continue;
    }
    if (!is_inside) continue;
    const size_t sign = line.find('=');
    if (sign == line.npos) {
      return absl::InvalidArgumentError(
          fmt::format("line {} is not of the form NAME = VALUE", number));
    }
    const std::string name = absl::AsciiStrToLower(ToAbsl(Trimmed(line.substr(0, sign), kBlanks)));
    const std::string_view value = Trimmed(line.substr(sign + 1), kBlanks);
    const size_t depth = whole.find_first_not_of(" \t");
    if (depth <= parent_depth) parent.clear();
    profile[parent + name] = value;
    if (!value.empty() || !parent.empty()) continue;
    parent = name + '.';
    parent_depth = depth;
  }
  return is_found;
}

absl::StatusOr<AwsSettings> AwsSettings::Load(env::FileSystem* files, GetVariable variable) {
  AwsSettings settings(files, std::move(variable));
  if (!settings.Get({"AWS_ACCESS_KEY_ID"}).empty()) return settings;
  const std::string name = settings.profile_name();
  bool is_found = false;
  // The later ones override the earlier ones.
  for (const std::string& section :
       {name == "default" ? name : "profile " + name, "profile " + name}) {
    ASSIGN_OR_RETURN(const bool has_it, settings.AddFile("AWS_CONFIG_FILE", "config", section));
    is_found |= has_it;
  }
  ASSIGN_OR_RETURN(const bool has_it,
                   settings.AddFile("AWS_SHARED_CREDENTIALS_FILE", "credentials", name));
  if (is_found || has_it || name == "default") return settings;
  return absl::FailedPreconditionError(
      fmt::format("AWS_PROFILE is {}, but neither AWS's config file nor its credentials file has "
                  "that profile",
                  name));
}

absl::StatusOr<bool> AwsSettings::AddFile(const char* variable, const char* name,
                                          const std::string& section) {
  std::string path = Get({variable});
  const bool is_named = !path.empty();
  if (!is_named) path = fmt::format("~/.aws/{}", name);
  absl::StatusOr<std::string> text = ReadFile(path);
  // A service's user often has no home that it may read.
  if (!text.ok() && (!is_named || absl::IsNotFound(text.status()))) return false;
  RETURN_IF_ERROR(text.status());
  absl::StatusOr<bool> is_found = ParseAwsSection(*std::move(text), section, profile_);
  if (is_found.ok()) return is_found;
  return absl::FailedPreconditionError(
      fmt::format("{}: {}", path, FromAbsl(is_found.status().message())));
}

absl::StatusOr<std::string> AwsSettings::ReadFile(const std::string& path) const {
  return env::ReadFile(*files_, path.starts_with("~/") ? Get({"HOME"}) + path.substr(1) : path,
                       kMiB);
}

std::string AwsSettings::Get(std::initializer_list<const char*> variables,
                             std::string_view setting) const {
  for (const char* name : variables) {
    std::string value(Trimmed(variable_(name).value_or(""), kBlanks));
    if (!value.empty()) return value;
  }
  const auto found = profile_.find(setting);
  return found == profile_.end() || setting.empty() ? "" : found->second;
}

std::string AwsSettings::profile_name() const {
  const std::string name = Get({"AWS_PROFILE"});
  return name.empty() ? "default" : name;
}

std::string AwsSettings::region() const {
  const std::string region = Get({"AWS_REGION", "AWS_DEFAULT_REGION"}, "region");
  return region.empty() ? "us-east-1" : region;
}

absl::StatusOr<std::string> AwsSettings::EndpointOf(const std::string& service) const {
  const std::string own = "AWS_ENDPOINT_URL_" + service;
  const std::string url(Trimmed(Get({own.c_str(), "AWS_ENDPOINT_URL"}, "endpoint_url"), "/"));
  if (url.empty() && !Get({}, "services").empty()) {
    return absl::FailedPreconditionError(
        "the profile's `services` is not read; give the profile an `endpoint_url`, or set " + own);
  }
  if (url.empty() || url.starts_with("http://") || url.starts_with("https://")) return url;
  return absl::InvalidArgumentError("AWS_ENDPOINT_URL must begin with https:// or http://");
}

}  // namespace flotilla::backup
