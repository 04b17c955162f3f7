// The settings of AWS's tools: variables, and a profile in the files `config` and `credentials`.
#ifndef FLOTILLA_CLIENT_BACKUP_S3_AWS_SETTINGS_H_
#define FLOTILLA_CLIENT_BACKUP_S3_AWS_SETTINGS_H_

#include <initializer_list>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "client/backup/location.h"

namespace flotilla::backup {

// By their names in lower case. A nested setting has a name such as "s3.addressing_style".
using AwsProfile = std::map<std::string, std::string, std::less<>>;

// Sets what the sections named `section` have, and returns whether there is one. InvalidArgument:
// one of their lines is malformed. The error has its number and not its text, which may be secret.
absl::StatusOr<bool> ParseAwsSection(std::string text, std::string_view section,
                                     AwsProfile& profile);

class AwsSettings {
 public:
  // It reads no file if the variables have a key. `files` must outlive the result.
  static absl::StatusOr<AwsSettings> Load(env::FileSystem* files, GetVariable variable);
  // The same settings with the files as they are now.
  absl::StatusOr<AwsSettings> Reload() const { return Load(files_, variable_); }

  // The first of the variables that is set, or else the profile's `setting`, or else "".
  std::string Get(std::initializer_list<const char*> variables,
                  std::string_view setting = "") const;
  std::string profile_name() const;
  std::string region() const;
  // The URL of `service` ("S3" or "STS") without a slash at its end, or "" for Amazon's.
  absl::StatusOr<std::string> EndpointOf(const std::string& service) const;
  absl::StatusOr<std::string> ReadFile(const std::string& path) const;

 private:
  AwsSettings(env::FileSystem* files, GetVariable variable)
      : files_(files), variable_(std::move(variable)) {}

  absl::StatusOr<bool> AddFile(const char* variable, const char* name, const std::string& section);

  env::FileSystem* files_;
  GetVariable variable_;
  AwsProfile profile_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_S3_AWS_SETTINGS_H_
