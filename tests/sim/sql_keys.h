// A SQL database as keys in the product's format. SQLite and client/sql block, so they cannot run
// in the simulator's thread; these functions make the same kinds of commits on a file of a few
// pages. The id of each commit is the hash of the file, so any copy of the keys can be checked by
// itself.
#ifndef FLOTILLA_TESTS_SIM_SQL_KEYS_H_
#define FLOTILLA_TESTS_SIM_SQL_KEYS_H_

#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "common/env/random.h"
#include "tests/sim/node/backup_process.h"

namespace flotilla::sim {

using SqlKeys = std::map<std::string, std::string>;

std::string SqlPrefix();
// Moves the database's keys out of `pairs`.
SqlKeys TakeSqlKeys(Pairs& pairs);
// It is empty if there is no database. DataLoss: the keys are no state that the database had.
absl::StatusOr<std::string> ReadSqlFile(const SqlKeys& keys);
// Makes one commit of a creation, a write, a checkpoint, an import or a drop, and returns its name.
// REQUIRES: ReadSqlFile accepts the keys.
std::string ChangeSqlKeys(SqlKeys& keys, env::Random& random);

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_SQL_KEYS_H_
