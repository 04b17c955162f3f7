#include "client/backup/s3/aws_settings.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_replace.h"

namespace flotilla::backup {
namespace {

TEST(AwsSettingsTest, ASectionIsReadAsEditorsSaveIt) {
  const std::string text =
      "[default]\nregion = other\nnonsense\n\n[ profile  \"ops\" ] # ours\n; a comment\n"
      "  Region=eu-west-1 \n  s3 =\n    addressing_style = virtual\n  credential_process = get "
      "--as=a#b\n"
      "[profile ops2]\nregion = other";
  const AwsProfile expected = {{"credential_process", "get --as=a#b"},
                               {"region", "eu-west-1"},
                               {"s3", ""},
                               {"s3.addressing_style", "virtual"}};
  const std::string of_windows = absl::StrReplaceAll(text, {{"\n", "\r\n"}});
  std::string utf16 = "\xff\xfe";
  for (const char c : of_windows) utf16 += {c, '\0'};
  const std::string pasted = absl::StrReplaceAll(text, {{"\n", "\r"}, {" =", "\u00a0="}});
  for (const std::string& saved : {text, "\xef\xbb\xbf" + of_windows, utf16, pasted}) {
    AwsProfile profile;
    EXPECT_TRUE(ParseAwsSection(saved, "profile ops", profile).value());
    EXPECT_EQ(profile, expected);
    EXPECT_FALSE(ParseAwsSection(saved, "ops", profile).value());
    EXPECT_EQ(ParseAwsSection(saved, "default", profile).status().message(),
              "line 3 is not of the form NAME = VALUE");
  }
}

}  // namespace
}  // namespace flotilla::backup
