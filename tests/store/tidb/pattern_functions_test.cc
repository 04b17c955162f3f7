#include <gtest/gtest.h>

#include "tests/store/tidb/evaluation.h"

namespace flotilla::store::tidb {
namespace {

std::string Outcome(std::string_view signature, std::vector<Argument> arguments,
                    int collation = -46) {
  Type type = TextType(collation);
  type.code = Type::Of(FunctionTable::All().find(signature)->second.result).code;
  return Evaluate(signature, std::move(arguments), type);
}

std::string Like(std::string_view text, std::string_view pattern, int collation = -46,
                 char escape = '\\') {
  return Outcome("LikeSig", {Text(text), Text(pattern), Int(escape)}, collation);
}

std::string RegexpError(std::string_view reason) {
  return "error 1139: Got error '" + std::string(reason) + "' from regexp";
}

TEST(LikeTest, Cases) {
  const std::tuple<std::string_view, std::string_view, int, bool> cases[] = {
      {"a ", "a", -46, false},      {"a", "a ", -45, false},       {"a ", "a_", -45, true},
      {" ", "\x01", -224, false},   {"中", "_", -46, true},        {"中", "___", -46, false},
      {"中", "_", -63, true},       {"\xe4\xb8", "__", -47, true}, {"\xfe", "\xff", -63, true},
      {"\xe4中", "%中", -46, true}, {"É", "e", -45, true},         {"É", "e", -46, false},
      {"ß", "ss", -224, false},     {"😀", "😁", -45, true},         {"😀", "😁", -224, false},
      {"😀", "😁", -255, false},      {"a中", "A中", -28, true},     {"a中", "A中", -87, false},
      {"a%", "a\\%", -46, true},    {"ab", "a\\_", -46, false},    {"a\\", "a\\", -46, true},
  };
  for (const auto& [text, pattern, collation, matches] : cases) {
    EXPECT_EQ(Like(text, pattern, collation), matches ? "1" : "0") << text << " " << pattern;
  }
  EXPECT_EQ(Like("a%", "a%%", -46, '%'), "1");
  EXPECT_EQ(Like("ab", "a%%", -46, '%'), "0");
  EXPECT_EQ(Outcome("LikeSig", {Text("a"), Null(Kind::kString), Int('\\')}), "NULL");
}

bool MatchesByDefinition(std::string_view text, std::string_view pattern) {
  if (pattern.empty()) return text.empty();
  if (pattern[0] == '%' && MatchesByDefinition(text, pattern.substr(1))) return true;
  if (text.empty()) return false;
  if (pattern[0] == '%') return MatchesByDefinition(text.substr(1), pattern);
  return (pattern[0] == '_' || pattern[0] == text[0]) &&
         MatchesByDefinition(text.substr(1), pattern.substr(1));
}

// Random texts and patterns in two columns, so that the pattern changes from row to row.
class RandomPairs final : public Batch {
 public:
  RandomPairs(uint64_t seed, std::string_view pattern_letters) {
    env::Random random(seed);
    size = 3000;
    for (Column& column : columns_) column.Reset(Kind::kString, size);
    for (uint32_t row = 0; row < size; ++row) {
      rows.push_back(row);
      for (const int i : {0, 1}) {
        const std::string_view letters = i == 0 ? "ab" : pattern_letters;
        std::string& text = texts_.emplace_back(random.Between(i, 6), ' ');
        for (char& c : text) c = letters[random.Uniform(letters.size())];
        columns_[i].Set<std::string_view>(row, text);
      }
    }
  }
  const Column& column(size_t index) override { return columns_[index]; }
  std::string_view At(size_t index, uint32_t row) const {
    return columns_[index].At<std::string_view>(row);
  }

 private:
  std::deque<std::string> texts_;
  Column columns_[2];
};

Argument ColumnAt(size_t index) {
  return [index] { return Expression::OfColumn(index, TextType()); };
}

TEST(LikeTest, AgreesWithTheDefinition) {
  constexpr uint64_t kSeed = 37;
  RandomPairs pairs(kSeed, "aabb%%%_");
  for (const int collation : {-46, -45}) {
    const Type type = {.code = TypeCode::kLongLong, .collation = Collation::Find(collation)};
    const auto call = Apply("LikeSig", {ColumnAt(0), ColumnAt(1), Int('\\')}, type)();
    Context context({});
    const Column& result = call->Evaluate(context, pairs, pairs.rows);
    for (const uint32_t row : pairs.rows) {
      ASSERT_EQ(result.Get<int64_t>(row), MatchesByDefinition(pairs.At(0, row), pairs.At(1, row)))
          << "seed " << kSeed << ": " << pairs.At(0, row) << " " << pairs.At(1, row);
    }
  }
}

TEST(LikeTest, WorkIsLimited) {
  const std::string text(20'000, 'a');
  std::string many;
  for (int i = 0; i < 100; ++i) many += "%a";
  EXPECT_EQ(Like(text, many + "%b", -45), "0");
  const std::string long_part = "%" + std::string(10'000, 'a') + "b%";
  EXPECT_EQ(Like(text, long_part, -46), "0");
  EXPECT_EQ(Like(text, long_part, -45),
            "error 1105: LIKE exceeds the limit of 9314304 steps for this value");
}

TEST(RegexpTest, PatternsMayChangeFromRowToRow) {
  constexpr uint64_t kSeed = 38;
  RandomPairs pairs(kSeed, "ab");
  const auto call = Apply("RegexpLikeSig", {ColumnAt(0), ColumnAt(1)})();
  Context context({});
  const Column& result = call->Evaluate(context, pairs, pairs.rows);
  for (const uint32_t row : pairs.rows) {
    ASSERT_EQ(result.Get<int64_t>(row),
              pairs.At(0, row).find(pairs.At(1, row)) != std::string::npos)
        << "seed " << kSeed << ", row " << row;
  }
}

TEST(RegexpTest, CollationAndMatchTypeGiveTheFlags) {
  const std::tuple<std::string_view, std::string_view, int, bool> cases[] = {
      {"^A", "", -46, false},  {"^A", "", -45, true},    {"^A", "c", -45, false},
      {"^A", "ci", -46, true}, {"^A", "ic", -46, false}, {"^É", "i", -46, false},
      {"^É", "im", -46, true}, {"a.é", "", -46, false},  {"a.é", "s", -46, true},
      {"é.$", "", -47, true},
  };
  for (const auto& [pattern, type, collation, matches] : cases) {
    EXPECT_EQ(Outcome("RegexpLikeSig", {Text("a\né\xff"), Text(pattern), Text(type)}, collation),
              matches ? "1" : "0")
        << pattern << " " << type;
  }
  EXPECT_EQ(Outcome("RegexpLikeSig", {Text("aéb"), Text("\\B")}), "0");
  EXPECT_EQ(Outcome("RegexpLikeSig", {Text("\\C"), Text("\\Q\\C\\E")}), "1");
  EXPECT_EQ(Outcome("RegexpLikeSig", {Text("a"), Text("a"), Null(Kind::kString)}), "NULL");
}

TEST(RegexpTest, FindsOccurrences) {
  const Argument text = Text("中ab中ac");
  EXPECT_EQ(Outcome("RegexpSubstrSig", {text, Text("a.")}), "ab");
  EXPECT_EQ(Outcome("RegexpSubstrSig", {text, Text("a."), Int(1), Int(2)}), "ac");
  EXPECT_EQ(Outcome("RegexpSubstrSig", {text, Text("^."), Int(3), Int(-1)}), "b");
  EXPECT_EQ(Outcome("RegexpSubstrSig", {text, Text("a."), Int(3), Int(2)}), "NULL");
  EXPECT_EQ(Outcome("RegexpSubstrSig", {Text("\xff\xfez\xfd"), Text("z.")}), "z\xfd");
  EXPECT_EQ(Outcome("RegexpInStrSig", {text, Text("a."), Int(3)}), "5");
  EXPECT_EQ(Outcome("RegexpInStrSig", {text, Text("A."), Int(1), Int(1), Int(1), Text("i")}), "4");
  EXPECT_EQ(Outcome("RegexpInStrSig", {text, Text("z")}), "0");
  EXPECT_EQ(Outcome("RegexpInStrSig", {Text(""), Text("^$"), Int(3)}), "3");
}

TEST(RegexpTest, Replaces) {
  const auto replace = [](std::string_view text, std::string_view pattern, std::string_view with,
                          int position = 1, int occurrence = 0) {
    return Outcome("RegexpReplaceSig",
                   {Text(text), Text(pattern), Text(with), Int(position), Int(occurrence)});
  };
  EXPECT_EQ(replace("中aaé", "a*", "-"), "-中-é-");
  EXPECT_EQ(replace("", "a*", "-"), "-");
  EXPECT_EQ(replace("aaa", "^a", "-"), "-aa");
  EXPECT_EQ(replace("a中aaa", "a", "-", 2, 2), "a中a-a");
  EXPECT_EQ(replace("aa", "a", "-", 1, -1), "-a");
  EXPECT_EQ(replace("aa", "a", "-", 1, 3), "aa");
  EXPECT_EQ(replace("abz", "(a)(b)(c)?", "\\2\\1\\3\\0\\\\\\n\\"), "baab\\nz");
  EXPECT_EQ(replace("ab", "[[:alpha:]](?<n>b)", "\\1"), "b");
  EXPECT_EQ(replace("P<n]", "[][:digit:](?<n>]", "-"), "P---");
  EXPECT_EQ(replace("<n>", "\\(?<n>", "-"), "-");
  EXPECT_EQ(replace("a", "b", "\\1"), "a");
  EXPECT_EQ(replace("a", "a", "\\1"), RegexpError("Substitution number is out of range"));
}

TEST(RegexpTest, Errors) {
  const Argument a = Text("a");
  const std::pair<std::string_view, std::string_view> patterns[] = {
      {"", "Empty pattern is invalid"},
      {"(?<!a)", "error parsing regexp: invalid named capture: `(?<!a)`"},
      {"(a", "error parsing regexp: missing closing ): `(a`"},
      {"*", "error parsing regexp: missing argument to repetition operator: `"},
      {"\\C", "error parsing regexp: invalid escape sequence: `\\C`"},
      {"a\xffz", "error parsing regexp: invalid UTF-8: `\xffz`"},
  };
  for (const auto& [pattern, reason] : patterns) {
    EXPECT_EQ(Outcome("RegexpLikeSig", {a, Text(pattern)}), RegexpError(reason));
  }
  EXPECT_EQ(Outcome("RegexpLikeSig", {a, a, Text("x")}),
            RegexpError("[expression:1139]Got error 'Invalid match type' from regexp"));
  for (const int position : {0, 2}) {
    EXPECT_EQ(Outcome("RegexpSubstrSig", {a, a, Int(position), Null(Kind::kInt)}),
              RegexpError("Index out of bounds in regular expression search"));
  }
  EXPECT_EQ(Outcome("RegexpInStrSig", {a, a, Int(1), Int(1), Int(2)}),
            RegexpError("Incorrect arguments to regexp_instr: return_option must be 1 or "));
}

TEST(RegexpTest, MemoryAndWorkAreLimited) {
  const Argument a = Text("a");
  EXPECT_EQ(Outcome("RegexpLikeSig", {a, Text(std::string(65'537, 'a'))}),
            "error 1139: the regular expression exceeds the limit of 65536 bytes");
  EXPECT_EQ(Outcome("RegexpLikeSig", {a, Text("\\pL{1000}")}),
            "error 1139: the compiled regular expression exceeds the limit of 4194304 bytes");
  const std::string too_long =
      "error 1139: matching the regular expression exceeds the limit of 17179869184 steps";
  const Argument large = Text(std::string(1 << 20, 'a'));
  EXPECT_EQ(Outcome("RegexpLikeSig", {large, Text("\\pL{30}")}), too_long);
  EXPECT_EQ(Outcome("RegexpReplaceSig", {large, a, a}), too_long);
  int64_t now = 0;
  const auto with_steps_of = [&](int64_t nanoseconds) {
    return Evaluate("RegexpReplaceSig", {Text(std::string(200'000, 'a') + "b"), a, Text("")},
                    TextType(), {.nanoseconds = [&] { return now += nanoseconds; }});
  };
  EXPECT_EQ(with_steps_of(1), "b");
  EXPECT_EQ(with_steps_of(1'000'000), too_long);
  EXPECT_EQ(Evaluate("RegexpReplaceSig", {Text("aa"), a, Text("abc")}, TextType(),
                     {.max_string_bytes = 5}),
            "error 1105: the result of regexp_replace() exceeds the limit of 5 bytes");
}

}  // namespace
}  // namespace flotilla::store::tidb
