// A `kv` command works on one kind of keys in one keyspace. This finds out whether its range or its
// keys also exist elsewhere in the cluster, and reports that.
#ifndef FLOTILLA_CLIENT_CLI_DATA_LEFT_OUT_H_
#define FLOTILLA_CLIENT_CLI_DATA_LEFT_OUT_H_

#include <string>
#include <string_view>
#include <vector>

#include "client/cli/command.h"

namespace flotilla::cli {

class LeftOutHint {
 public:
  struct Query {
    // Begins the line, such as "not dumped".
    std::string_view heading;
    // The range counts if there are no keys.
    client::Range range = {};
    std::vector<std::string> keys = {};
    // An interactive command waits only a few seconds for other regions, not for --timeout.
    bool is_quick = false;
    bool includes_other_keyspaces = true;
  };

  // --no-hints.
  void Declare(CLI::App& app);

  // Looks at the keyspace's other kind of keys and, unless the user has selected a keyspace, at the
  // plain keys of API V1 and at the other keyspaces. Where it finds keys or cannot look, it prints
  // a line on standard error and adds the member "left_out" or "not_checked" to `json`.
  void Report(const CommandContext& context, const Query& query, Json& json) const;

 private:
  bool is_off_ = false;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_DATA_LEFT_OUT_H_
