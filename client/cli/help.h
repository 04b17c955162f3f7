// The help of `flotilla`: an overview, pages that fit 100 columns, and suggestions.
#ifndef FLOTILLA_CLIENT_CLI_HELP_H_
#define FLOTILLA_CLIENT_CLI_HELP_H_

#include <string>

#include "client/cli/command.h"

namespace flotilla::cli {

// Call it before any command is declared, because commands inherit it.
void UseOwnHelp(CLI::App& root);
// REQUIRES: all other commands are declared.
void DeclareHelpCommand(CommandTree& tree);

// The help of every command, each under its name.
std::string AllHelp(const CLI::App& root);
// Says that `parent` has no command `word`, and which one may be meant.
std::string NoSuchCommand(const CLI::App& parent, const std::string& word);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_HELP_H_
