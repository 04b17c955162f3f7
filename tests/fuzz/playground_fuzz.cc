// The playground's commands, separated by commas as in a shared link. Each returns JSON, and no
// sequence of them breaks an assertion of the Raft core.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "client/web/playground/session.h"
#include "common/base/check.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

class PlaygroundTarget final : public FuzzTarget {
 public:
  void Run(std::string_view input) override {
    playground::Session session;
    while (!input.empty()) {
      const std::string_view command = input.substr(0, input.find(','));
      input.remove_prefix(std::min(input.size(), command.size() + 1));
      CHECK(nlohmann::json::accept(session.Execute(command)));
    }
    CHECK(nlohmann::json::accept(session.Execute("state")));
  }
  std::vector<std::string> Seeds() const override {
    return {"start:1:5:1:1,0:campaign:1,450:partition:12-3,450:propose:1:x=1,900:heal,step:999",
            "start:2:3:0:0,0:campaign:1,5:delay:1,6:duplicate:2,7:deliver:1,8:drop:2,300:stop:2,"
            "400:resume:2,500:restart:1,600:rates:10:20:30:40,990",
            "start:3:1:1:1,0:campaign:1,1:members:1:123:7:1,400:leave:1,700:transfer:1:2,999"};
  }
};

}  // namespace

std::unique_ptr<FuzzTarget> MakePlaygroundTarget() { return std::make_unique<PlaygroundTarget>(); }

}  // namespace flotilla::fuzz
