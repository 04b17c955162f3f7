// The runner of scenario scripts as a function of a WebAssembly module, which is linked from the
// same objects as the playground's.
#include <cstring>
#include <string>

#include "tests/raft/scenario/commands.h"
#include "tests/raft/scenario/report.h"
#include "tests/raft/scenario/script.h"
#include "tests/raft/scenario/transcript.h"

// Returns what `raft-scenario` prints, followed by what `raft-scenario --human` prints.
extern "C" char* scenario_run(const char* text) {
  using namespace flotilla::raft::scenario;
  const Script script = ParseScript(text);
  Scenario scenario([](std::string_view) {});
  std::string output;
  for (const Directive& directive : script.directives) {
    const Outcome outcome = scenario.Run(directive);
    output += ReportJson(directive.command, outcome, scenario.environment()) + "\n";
  }
  return strdup((output + RunToText(script)).c_str());
}
