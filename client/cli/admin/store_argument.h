// A store on the command line, by its id or its address.
#ifndef FLOTILLA_CLIENT_CLI_ADMIN_STORE_ARGUMENT_H_
#define FLOTILLA_CLIENT_CLI_ADMIN_STORE_ARGUMENT_H_

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/App.hpp>
#include <cstdint>
#include <string>

#include "absl/strings/numbers.h"
#include "client/sdk/admin.h"
#include "common/base/status_macros.h"
#include "common/pdclient/leader_finder.h"

namespace flotilla::cli {

// `text` is a string, or a list of them.
template <typename Text>
CLI::Option* AddStoreOption(CLI::App& app, const std::string& names, Text& text,
                            const std::string& description) {
  const auto check = [](const std::string& value) -> std::string {
    uint64_t id = 0;
    if (absl::SimpleAtoi(value, &id) || value.find(':') != value.npos) return "";
    return fmt::format("'{}' is neither an id nor an address such as 10.0.0.2:20160", value);
  };
  return app.add_option(names, text, description + ", by id or address")
      ->check(CLI::Validator(check, ""))
      ->type_name("STORE");
}

// An id is not checked, so PD can say what is wrong with it.
inline absl::StatusOr<uint64_t> FindStoreId(client::Admin& admin, const std::string& text) {
  if (uint64_t id = 0; absl::SimpleAtoi(text, &id)) return id;
  ASSIGN_OR_RETURN(const std::vector<metapb::Store> stores, admin.Stores());
  std::vector<uint64_t> ids;
  for (const metapb::Store& store : stores) {
    if (store.address() == pdclient::StripScheme(text)) ids.push_back(store.id());
  }
  if (ids.size() == 1) return ids.front();
  if (ids.empty()) {
    return absl::NotFoundError(
        fmt::format("there is no store {}; see `flotilla store list`", text));
  }
  // A lost store stays in the list beside its successor.
  return absl::InvalidArgumentError(
      fmt::format("stores {} have the address {}; give the id", fmt::join(ids, " and "), text));
}

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_ADMIN_STORE_ARGUMENT_H_
