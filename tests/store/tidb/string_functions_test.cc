#include <gtest/gtest.h>

#include "tests/store/tidb/evaluation.h"

namespace flotilla::store::tidb {
namespace {

struct Case {
  std::string_view signature;
  std::vector<Argument> arguments;
  std::string_view expected;
  int collation = -46;
};

void Check(const std::vector<Case>& cases,
           const Context::Settings& settings = {.flags = kSelectFlags}) {
  for (size_t i = 0; i < cases.size(); ++i) {
    const Case& c = cases[i];
    Type type = TextType(c.collation);
    type.code = Type::Of(FunctionTable::All().find(c.signature)->second.result).code;
    EXPECT_EQ(Evaluate(c.signature, c.arguments, type, settings), c.expected)
        << "case " << i << ", " << c.signature;
  }
}

Argument NoText() { return Null(Kind::kString); }

TEST(StringFunctionsTest, Measure) {
  Check({
      {"Length", {Text("a中")}, "4"},
      {"CharLength", {Text("a中")}, "4"},
      {"CharLengthUTF8", {Text("a中😀\xe4\xb8")}, "5"},
      {"BitLength", {Text("a中")}, "32"},
      {"ASCII", {Text("中")}, "228"},
      {"ASCII", {Text("")}, "0"},
      {"Length", {NoText()}, "NULL"},
  });
}

TEST(StringFunctionsTest, Cut) {
  Check({
      {"Substring2Args", {Text("abc"), Int(2)}, "bc"},
      {"Substring2Args", {Text("abc"), Int(0)}, ""},
      {"Substring2Args", {Text("abc"), Int(INT64_MIN)}, ""},
      {"Substring2Args", {Text("abc"), Int(INT64_MAX)}, ""},
      {"Substring2ArgsUTF8", {Text("a中c"), Int(-2)}, "中c"},
      {"Substring2ArgsUTF8", {Text("a中c"), Int(-4)}, ""},
      {"Substring3Args", {Text("a中c"), Int(2), Int(1)}, "\xe4"},
      {"Substring3ArgsUTF8", {Text("a中cd"), Int(2), Int(2)}, "中c"},
      {"Substring3ArgsUTF8", {Text("a\xffz"), Int(2), Int(5)}, "\uFFFDz"},
      {"Substring3ArgsUTF8", {Text("abc"), Int(2), Int(-1)}, ""},
      {"Substring3ArgsUTF8", {Text("abc"), Int(1), Int(INT64_MAX)}, "abc"},
      {"Substring3ArgsUTF8", {Text("abc"), Int(2), Int(INT64_MAX)}, ""},
      {"Right", {Text("a中"), Int(1)}, "\xad"},
      {"RightUTF8", {Text("a中"), Int(1)}, "中"},
      {"RightUTF8", {Text("a中"), Int(9)}, "a中"},
      {"RightUTF8", {Text("a中"), Int(-1)}, ""},
      {"LTrim", {Text("  \ta ")}, "\ta "},
      {"LTrim", {Text("  ")}, ""},
      {"RTrim", {Text(" a\t  ")}, " a\t"},
      {"RTrim", {Text("  ")}, ""},
  });
}

TEST(StringFunctionsTest, Build) {
  Check({
      {"Reverse", {Text("aé")}, "\xa9\xc3\x61"},
      {"ReverseUTF8", {Text("aé😀\xff")}, "\uFFFD😀éa"},
      {"Concat", {Text("a"), Text(""), Text("b")}, "ab"},
      {"Concat", {Text("a"), NoText()}, "NULL"},
      {"ConcatWS", {Text(", "), NoText(), Text("a"), Text(""), Text("b"), NoText()}, "a, , b"},
      {"ConcatWS", {Text(","), NoText()}, ""},
      {"ConcatWS", {NoText(), Text("a")}, "NULL"},
      {"Space", {Int(2)}, "  "},
      {"Space", {Int(-2)}, ""},
      {"Space", {Int((16 << 20) + 1)}, "NULL"},
      {"Replace", {Text("aaaAa"), Text("aa"), Text("x")}, "xaAa", -45},
      {"Replace", {Text("aba"), Text("a"), Text("")}, "b"},
      {"Replace", {Text("ab"), Text(""), Text("x")}, "ab"},
      {"Replace", {Text(std::string(81, 'a')), Text(std::string(40, 'a')), Text("x")}, "xxa"},
      {"HexStrArg", {Text("z\xfe")}, "7AFE"},
      {"HexIntArg", {Int(-2)}, "FFFFFFFFFFFFFFFE"},
  });
}

TEST(StringFunctionsTest, CompareInTheCollationOfTheCall) {
  Check({
      {"Strcmp", {Text("a"), Text("Z")}, "1"},
      {"Strcmp", {Text("a"), Text("Z")}, "-1", -45},
      {"Strcmp", {Text("a "), Text("a")}, "0"},
      {"FieldString", {Text("a"), NoText(), Text("A"), Text("a")}, "3"},
      {"FieldString", {Text("a"), NoText(), Text("A"), Text("a")}, "2", -45},
      {"FieldString", {NoText(), NoText()}, "0"},
      {"FieldInt", {Int(-1), Int(1), Uint(UINT64_MAX)}, "2"},
      {"FieldReal", {Real(0.5), Real(1)}, "0"},
  });
}

TEST(StringFunctionsTest, EltEvaluatesOnlyTheChosenString) {
  const Argument warns = Apply("Space", {Int(INT64_MAX)});
  Check({
      {"Elt", {Int(2), warns, Text("b")}, "b"},
      {"Elt", {Int(0), warns}, "NULL"},
      {"Elt", {Int(2), warns}, "NULL"},
      {"Elt", {Int(-1), warns}, "NULL"},
      {"Elt", {Null(Kind::kInt), warns}, "NULL"},
      {"Elt", {Int(1), NoText()}, "NULL"},
  });
}

TEST(StringFunctionsTest, NoArgumentIsEvaluatedOnceTheResultIsKnown) {
  const Argument warns = Apply("Space", {Int(INT64_MAX)});
  Check({
      {"Concat", {Text("a"), NoText(), warns}, "NULL"},
      {"ConcatWS", {NoText(), warns}, "NULL"},
      {"ConcatWS", {Text(","), NoText(), Apply("Space", {Int(1)}), Text("a")}, " ,a"},
      {"FieldString", {NoText(), warns}, "0"},
      {"FieldString", {Text("a"), NoText(), Text("a"), warns}, "2"},
      {"LikeSig", {NoText(), warns, Int(0)}, "NULL"},
      {"RegexpLikeSig", {NoText(), warns}, "NULL"},
      {"RegexpReplaceSig", {Text("a"), NoText(), warns}, "NULL"},
      {"JsonLengthSig", {Null(Kind::kJson), warns}, "NULL"},
  });
}

TEST(StringFunctionsTest, ConvertCharacterSets) {
  Check({
      {"ToBinary", {Text("a中", -28)}, "a\xd6\xd0", -63},
      {"ToBinary", {Text("a€", -87)}, "error 1300: Invalid gbk character string: 'E282AC'", -63},
      {"FromBinary", {Text("a\xd6\xd0", -63)}, "a中", -87},
      {"FromBinary",
       {Text("a\xd6", -63)},
       "error 3854: Cannot convert string 'a\\xD6' from binary to gbk",
       -87},
      {"FromBinary", {Text("a中", -63)}, "a中"},
      {"FromBinary",
       {Text("\xffzzzzzz", -63)},
       "error 3854: Cannot convert string '\\xFFzzzzz...' from binary to utf8mb4"},
  });
}

TEST(StringFunctionsTest, HashesAndCompressedLength) {
  Check({
      {"MD5", {Text("abc")}, "900150983cd24fb0d6963f7d28e17f72"},
      {"SHA1", {Text("")}, "da39a3ee5e6b4b0d3255bfef95601890afd80709"},
      {"UncompressedLength", {Text("")}, "0"},
      {"UncompressedLength", {Text("abcd")}, "0, warning 1259: ZLIB: Input data corrupted"},
      {"UncompressedLength", {Text("\x01\x02\x03\xffz")}, "4278387201"},
  });
}

TEST(StringFunctionsTest, ResultsAreLimited) {
  const Argument abc = Text("abc");
  Check(
      {
          {"Concat", {abc, Text("de")}, "abcde"},
          {"Concat",
           {abc, abc},
           "NULL, warning 1301: Result of concat() was larger than max_allowed_packet (5) - "
           "truncated"},
          {"ConcatWS",
           {abc, abc, Text("")},
           "NULL, warning 1301: Result of concat_ws() was larger than max_allowed_packet (5) - "
           "truncated"},
          {"Replace",
           {Text("aa"), Text("a"), abc},
           "error 1105: the result of replace() exceeds the limit of 5 bytes"},
          {"HexStrArg", {abc}, "error 1105: the result of hex() exceeds the limit of 5 bytes"},
          {"ReverseUTF8",
           {Text("\xff\xff")},
           "error 1105: the result of reverse() exceeds the limit of 5 bytes"},
          {"FromBinary",
           {Text("\xd6\xd0\xd6\xd0", -63)},
           "error 1105: the result of from_binary() exceeds the limit of 5 bytes",
           -87},
      },
      {.flags = kSelectFlags, .max_string_bytes = 5});
  Check({{"Space",
          {Int(6)},
          "error 1301: Result of space() was larger than max_allowed_packet (5) - truncated"}},
        {.flags = Context::kInInsert, .max_string_bytes = 5});
}

TEST(StringFunctionsTest, UuidsHoldTheTimeAndDiffer) {
  const auto uuids = [](uint64_t seed) {
    struct TwoRows final : Batch {
      const Column& column(size_t) override { return none; }
      Column none;
    } batch;
    batch.size = 2;
    batch.rows = {0, 1};
    Context context({.now = absl::FromUnixSeconds(1645557742), .seed = seed});
    const std::unique_ptr<Expression> call = Apply("UUID", {})();
    const Column& result = call->Evaluate(context, batch, batch.rows);
    return std::pair<std::string, std::string>(result.At<std::string_view>(0),
                                               result.At<std::string_view>(1));
  };
  const auto [first, second] = uuids(1);
  // The time is that of the example in RFC 9562.
  EXPECT_EQ(first.substr(0, 19), "c232ab00-9414-11ec-");
  EXPECT_EQ(second, "c232ab01" + first.substr(8));
  EXPECT_EQ(first.size(), 36U);
  EXPECT_NE(std::string_view("89ab").find(first[19]), std::string_view::npos);
  EXPECT_NE(uuids(2).first, first);
}

}  // namespace
}  // namespace flotilla::store::tidb
