// A SQL database is the transactional keys under a prefix. Clients store it there, and servers
// enforce grants on it.
#ifndef FLOTILLA_COMMON_BASE_DATABASE_NAME_H_
#define FLOTILLA_COMMON_BASE_DATABASE_NAME_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace flotilla {

inline constexpr std::string_view kDatabasesPrefix = "_sql/";

// InvalidArgument: a database cannot have this name.
absl::Status CheckDatabaseName(std::string_view name);

inline std::string PrefixOfDatabase(std::string_view name) {
  return std::string(kDatabasesPrefix).append(name).append("/");
}

// The key of a database that exists until it is dropped, after the prefix.
inline constexpr char kDatabaseHeadKey[] = "head";

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_DATABASE_NAME_H_
