#include "common/base/json_writer.h"

#include <gtest/gtest.h>

namespace flotilla {
namespace {

TEST(JsonWriterTest, SeparatesAndQuotes) {
  JsonWriter json;
  json.BeginObject().Key("a").Number(1).Key("b").BeginArray().String("x\"\\\n").Bool(true);
  json.BeginObject().EndObject().EndArray().Key("c").Signed(-2).Key("d").Real(0.5).Key("e").Null();
  json.EndObject();
  EXPECT_EQ(json.text(), R"({"a":1,"b":["x\"\\\u000a",true,{}],"c":-2,"d":0.5,"e":null})");
}

TEST(JsonWriterTest, AddsAStringNextToALargeNumber) {
  JsonWriter json;
  json.BeginObject().AddUint64("ts", 9007199254740993).EndObject();
  EXPECT_EQ(json.text(), R"({"ts":9007199254740993,"ts_str":"9007199254740993"})");
}

}  // namespace
}  // namespace flotilla
