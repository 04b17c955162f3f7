#include "common/base/printable.h"

#include <gtest/gtest.h>

#include <cstdio>
#include <string>

namespace flotilla {
namespace {

TEST(PrintableTest, OnlyWhatSteersATerminalIsEscaped) {
  EXPECT_EQ(Printable("zone=Zürich 東京 a\\n"), "zone=Zürich 東京 a\\n");
  EXPECT_EQ(Printable(std::string("a\r\n\t\x1b[2J\x7f\0", 10)), R"(a\r\n\t\x1b[2J\x7f\x00)");
  EXPECT_EQ(Printable("\xc2\x9b \xe2\x80\xa8 \xff \xc3"), R"(\xc2\x9b \xe2\x80\xa8 \xff \xc3)");
  EXPECT_EQ(PrintableLines("a\n\tb\x1b\n"), "a\n\tb\\x1b\n");
  EXPECT_EQ(FormatLine("rule {}", "a\nb"), "rule a\\nb\n");
  EXPECT_EQ(PrintableMessage("no rule a\r\nflotilla: b\n"), "no rule a\\r\n  flotilla: b");
}

TEST(PrintableTest, AShellReadsAWordBack) {
  EXPECT_EQ(ShellWord("/data/cluster-1"), "/data/cluster-1");
  for (const std::string text : {"", "of ann", "it's", "$HOME `id` *;\\", "~", "a\n1'\\\r\xff"}) {
    const std::string word = ShellWord(text);
    EXPECT_EQ(Printable(word), word);
    const std::string command = "bash -c " + ShellWord("printf '<%s>' " + word);
    FILE* const shell = popen(command.c_str(), "r");
    ASSERT_NE(shell, nullptr);
    std::string read(100, '\0');
    read.resize(std::fread(read.data(), 1, read.size(), shell));
    EXPECT_EQ(pclose(shell), 0);
    EXPECT_EQ(read, "<" + text + ">");
  }
}

}  // namespace
}  // namespace flotilla
