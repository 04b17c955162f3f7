#include "common/http/router.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace flotilla::http {
namespace {

// "name=value;" for each parameter, or "no route".
std::string ParametersOf(std::string_view pattern, std::string_view path) {
  Router router;
  router.Add("GET", pattern);
  const Router::Match match = router.Find("GET", path);
  if (!match.route.has_value()) return "no route";
  std::string text;
  for (const auto& [name, value] : match.parameters) text += name + "=" + value + ";";
  return text;
}

TEST(RouterTest, LiteralsMatchTheWholePath) {
  EXPECT_EQ(ParametersOf("/", "/"), "");
  EXPECT_EQ(ParametersOf("/a.b/c", "/a.b/c"), "");
  for (const char* other : {"", "*", "/a.b", "/a.b/c/", "/a.b/cd", "/axb/c", "//a.b/c"}) {
    EXPECT_EQ(ParametersOf("/a.b/c", other), "no route") << other;
  }
}

TEST(RouterTest, AParameterTakesOneSegmentThatIsNotEmpty) {
  EXPECT_EQ(ParametersOf("/{a}/x/{b}", "/1/x/%2F"), "a=1;b=%2F;");
  for (const char* other : {"//x/2", "/1/x/", "/1/x/2/3"}) {
    EXPECT_EQ(ParametersOf("/{a}/x/{b}", other), "no route") << other;
  }
}

TEST(RouterTest, TheRestMayHaveSlashes) {
  EXPECT_EQ(ParametersOf("/a/{key...}", "/a/b//c\n"), "key=b//c\n;");
  EXPECT_EQ(ParametersOf("/a/{key...}", "/a/"), "key=;");
  EXPECT_EQ(ParametersOf("/a/{key...}", "/a"), "no route");
  EXPECT_EQ(ParametersOf("/a/{key+}", "/a/b/c"), "key=b/c;");
  EXPECT_EQ(ParametersOf("/a/{key+}", "/a/"), "no route");
}

TEST(RouterTest, AParameterMayListItsCharacters) {
  EXPECT_EQ(ParametersOf("/{id:0-9}", "/0459"), "id=0459;");
  for (const char* other : {"/", "/-1", "/1a", "/1:"}) {
    EXPECT_EQ(ParametersOf("/{id:0-9}", other), "no route") << other;
  }
  EXPECT_EQ(ParametersOf("/{name:a-z0-9-}", "/az-09"), "name=az-09;");
  EXPECT_EQ(ParametersOf("/{name:a-z0-9-}", "/a_b"), "no route");
  EXPECT_EQ(ParametersOf("/{hex...:0-9a-f}", "/"), "hex=;");
  EXPECT_EQ(ParametersOf("/{hex...:0-9a-f}", "/0a/0b"), "no route");
}

TEST(RouterTest, TheFirstRouteWithTheMethodCounts) {
  Router router;
  router.Add("PUT", "/a/{id}");
  router.Add("GET", "/a/b");
  router.Add("GET", "/a/{id}");
  EXPECT_EQ(router.Find("PUT", "/a/b").route, 0u);
  EXPECT_EQ(router.Find("GET", "/a/b").route, 1u);
  EXPECT_EQ(router.Find("HEAD", "/a/c").route, 2u);
  const Router::Match wrong = router.Find("POST", "/a/c");
  EXPECT_FALSE(wrong.route.has_value());
  EXPECT_THAT(wrong.methods, ::testing::ElementsAre("PUT", "GET"));
  EXPECT_TRUE(router.Find("GET", "/b").methods.empty());
}

TEST(RouterDeathTest, AMalformedPatternIsABug) {
  for (const char* pattern : {"a", "/{id", "/{id..}"}) {
    EXPECT_DEATH(Router().Add("GET", pattern), "pattern|text") << pattern;
  }
}

}  // namespace
}  // namespace flotilla::http
