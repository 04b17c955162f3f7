// The playground's interface to JavaScript: a command in, JSON out. Commands come from shared
// links, so any text is valid input. docs/internals/playground.md lists the actions.
//
//   start:SEED:NODES:PRE_VOTE:CHECK_QUORUM   begins a new run
//   TIME                                     advances to TIME, in milliseconds
//   TIME:ACTION:ARGUMENT...                  advances to TIME and acts
//   step:TIME                                advances to the next visible change, at most to TIME
//   state                                    returns the state (state_json.h)
#ifndef FLOTILLA_CLIENT_WEB_PLAYGROUND_SESSION_H_
#define FLOTILLA_CLIENT_WEB_PLAYGROUND_SESSION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "client/web/playground/simulation.h"

namespace flotilla::playground {

class Session {
 public:
  // These bound the memory of a run and the time that its replay takes.
  static constexpr uint64_t kMaxTimeMs = 600'000;
  static constexpr uint64_t kMaxActions = 1000;

  // Returns the state, {} or {"error": "..."}.
  std::string Execute(std::string_view command);

 private:
  absl::Status Run(std::string_view command);

  std::optional<Simulation> simulation_;
  uint64_t actions_ = 0;
};

}  // namespace flotilla::playground

#endif  // FLOTILLA_CLIENT_WEB_PLAYGROUND_SESSION_H_
