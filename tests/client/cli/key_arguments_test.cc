#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <sstream>

#include "client/cli/option_values.h"

namespace flotilla::cli {
namespace {

TEST(KeyArgumentsTest, InputThatCannotBeReadIsAnError) {
  std::ifstream directory(::testing::TempDir());
  std::ostringstream out;
  const Console console{directory, out, out};
  EXPECT_THAT(ReadValueArgument("-", console).status().ToString(),
              ::testing::HasSubstr("standard input cannot be read: Is a directory"));
}

TEST(KeyArgumentsTest, InputIsReadToItsEnd) {
  const std::string value(200'000, 'x');
  std::istringstream in(value);
  std::ostringstream out;
  EXPECT_EQ(*ReadValueArgument("-", {in, out, out}), value);
}

}  // namespace
}  // namespace flotilla::cli
