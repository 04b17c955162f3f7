// The files of AWS's tools: any text is read or refused, and what is read fits on a line.
#include <memory>
#include <string>
#include <vector>

#include "client/backup/s3/aws_settings.h"
#include "common/base/check.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

class AwsProfileTarget final : public FuzzTarget {
 public:
  void Run(std::string_view input) override {
    backup::AwsProfile profile;
    const absl::StatusOr<bool> is_found =
        backup::ParseAwsSection(std::string(input), "profile a", profile);
    CHECK(is_found.value_or(true) || profile.empty());
    for (const auto& [name, value] : profile) CHECK((name + value).find('\n') == std::string::npos);
  }

  std::vector<std::string> Seeds() const override {
    return {
        "[default]\nregion = b\n\n[profile a]\n# c\nregion=d\ns3 =\n  addressing_style = path\n",
        "\xef\xbb\xbf[ profile \"a\" ] ; b\r\ncredential_process = c --d=e\r\n"};
  }
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeAwsProfileTarget() { return std::make_unique<AwsProfileTarget>(); }

}  // namespace flotilla::fuzz
