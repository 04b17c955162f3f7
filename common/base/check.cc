#include "common/base/check.h"

#include <cstdlib>

#include "common/base/log.h"
#include "common/base/log_queue.h"

namespace flotilla::base {

void FailCheck(const char* file, int line, std::string_view condition, const std::string& message) {
  PrintLastLine(
      fmt::format("{}:{}: CHECK failed: {} {}", file, line, condition, AsLogged(message)));
  std::abort();
}

}  // namespace flotilla::base
