// The options of the whole program, and which of them each command honours. A command refuses the
// others, so that none is accepted and ignored.
#ifndef FLOTILLA_CLIENT_CLI_GLOBAL_OPTIONS_H_
#define FLOTILLA_CLIENT_CLI_GLOBAL_OPTIONS_H_

#include <string>

#include "absl/status/status.h"
#include "client/cli/cli.h"

namespace flotilla::cli {

struct GlobalOptions {
  std::string pd;
  std::string ca;
  std::string cert;
  std::string key;
  std::string token_file;
  std::string keyspace = "DEFAULT";
  int api_version = 2;
  bool transactional = false;
  bool unary = false;
  bool no_forwarding = false;
  std::string zone;
  double timeout_seconds = 20;
  bool json = false;
  bool hex = false;
  bool literal = false;
  bool progress = false;

  void Declare(CLI::App& root);
  // InvalidArgument, with the reason: the parsed line has an option that its command would ignore.
  // Defaults from the environment or from a shell's own command line are never refused.
  absl::Status Check(const CLI::App& root, const CliEnvironment& environment) const;
  client::ClientOptions ToClientOptions(const CliEnvironment& environment) const;
};

// Whether the parsed line has an option that changes the ClientOptions.
bool HasSessionOptions(const CLI::App& root);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_GLOBAL_OPTIONS_H_
