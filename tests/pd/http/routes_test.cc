// Every route responds in the reference PD's form: status, content type, names, types and nesting.
// Fields that it does not have may stand beside.
#include <gtest/gtest.h>

#include <fstream>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "tests/pd/http/http_fixture.h"

namespace flotilla::pd {
namespace {

struct Route {
  std::string path;
  int status = 0;
  std::string content_type;
  // Such as "/stores/0/store/id:n".
  std::vector<std::string> fields;
};

std::vector<Route> ReadRoutes() {
  std::vector<Route> routes;
  std::ifstream file("reference_routes.txt");
  EXPECT_TRUE(file.is_open()) << "run this in tests/pd/http, as ctest does";
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with('#')) continue;
    std::istringstream words(line);
    if (!line.starts_with(' ')) {
      Route& route = routes.emplace_back();
      words >> route.path >> route.status >> route.content_type;
    }
    for (std::string word; words >> word;) routes.back().fields.push_back(word);
  }
  return routes;
}

char TypeOf(const Json& value) {
  if (value.is_string()) return 's';
  if (value.is_number()) return 'n';
  if (value.is_boolean()) return 'b';
  if (value.is_object()) return 'o';
  return value.is_array() ? 'l' : 'z';
}

bool IsId(const std::string& name) {
  return !name.empty() && std::all_of(name.begin(), name.end(),
                                      [](unsigned char c) { return absl::ascii_isdigit(c); });
}

// With lists and objects themselves, too: one that the reference has empty need not be so here.
void Flatten(const Json& value, const std::string& path, std::set<std::string>& fields) {
  fields.insert(absl::StrCat(path.empty() ? "/" : path, ":", std::string(1, TypeOf(value))));
  if (value.is_array() && !value.empty()) Flatten(value[0], path + "/0", fields);
  if (!value.is_object()) return;
  for (const auto& [name, field] : value.items()) {
    Flatten(field, absl::StrCat(path, "/", IsId(name) ? "#" : name), fields);
  }
}

class RoutesTest : public HttpFixture {
 protected:
  // One store and regions with too few replicas, as where the reference was recorded; and 4 between
  // two others, without an operator.
  void SetUp() override {
    HttpFixture::SetUp();
    Beat(1);
    ReportAll({MakeRegion(2, "", "m", {1}, 2), MakeRegion(4, "m", "n", {1}, 2),
               MakeRegion(6, "n", "", {1}, 2)});
    const RegionPtr region = leadership_.Current()->cluster.GetRegion(RegionId(6));
    ASSERT_TRUE(leadership_.Current()
                    ->operators
                    .Add(MakeOperator("balance-leader", OperatorKind::kLeader, *region,
                                      {TransferLeader{StoreId(1), StoreId(2)}}, "for a test"))
                    .ok());
  }
};

TEST_F(RoutesTest, HaveTheFormOfTheReference) {
  const std::vector<Route> routes = ReadRoutes();
  ASSERT_GT(routes.size(), 70u);
  for (const Route& route : routes) {
    SCOPED_TRACE(route.path);
    const httplib::Result result = Get(route.path);
    ASSERT_TRUE(result);
    EXPECT_EQ(result->status, route.status);
    const std::string type = result->get_header_value("Content-Type");
    EXPECT_EQ(type.substr(0, type.find(';')), route.content_type == "-" ? "" : route.content_type);
    if (route.content_type == "-" || route.content_type == "text/plain") continue;
    const absl::StatusOr<Json> body = ParseJson(result->body);
    ASSERT_TRUE(body.ok()) << body.status() << "\n" << result->body;
    std::set<std::string> fields;
    Flatten(*body, "", fields);
    for (const std::string& field : route.fields) {
      // What is not there yet may be there here.
      if (field.ends_with(":z")) continue;
      EXPECT_TRUE(fields.contains(field)) << field << " is not in\n" << result->body;
    }
  }
}

TEST_F(RoutesTest, APathWithAMalformedParameterHasNoRoute) {
  for (const std::string path :
       {"/store/one", "/store/1/", "/operators/-1", "/checker/Split", "/schedulers/diagnostic/a_b",
        "/config/rules/key/xy", "/config/rule/pd", "/config/region-label/rule/"}) {
    EXPECT_EQ(GetText("/pd/api/v1" + path), "404 404 page not found\n") << path;
  }
  EXPECT_EQ(Delete("/store/one"), "405 the methods of this page are: GET\n");
  EXPECT_EQ(GetText("/elsewhere"), "404 no such page\n");
}

TEST_F(RoutesTest, PathsAndRepeatedParametersAreDecoded) {
  const std::string rule = GetText("/pd/api/v1/config/rule/pd/default");
  EXPECT_TRUE(rule.starts_with("200 ")) << rule;
  EXPECT_EQ(GetText("/pd/api/v1/config/rule/%70d%2Fdefault"), rule);
  EXPECT_EQ(GetText("/pd/api/v1/stores?state=%32&st%61te=1"),
            GetText("/pd/api/v1/stores?state=2&state=1"));
  EXPECT_EQ(GetText("/pd/api/v1/regions/size?limit=1&limit=2"),
            R"(400 "query parameter \"limit\" is given twice")");
}

TEST_F(RoutesTest, OtherMembersNameTheLeader) {
  StepDown();
  leadership_.OnLeaderChange(PeerId(1));
  const httplib::Result alone = Get("/pd/api/v1/stores?state=0");
  ASSERT_TRUE(alone);
  EXPECT_EQ(alone->status, 503) << "itself, as far as it knows: nobody to ask instead";
  EXPECT_EQ(Get("/pd/api/v1/members")->status, 200);
}

}  // namespace
}  // namespace flotilla::pd
