// The rows of backups, which come from files and from clients.
#include <memory>
#include <string>

#include "common/backup/rows.h"
#include "common/base/check.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

class BackupRowsTarget final : public FuzzTarget {
 public:
  void Run(std::string_view input) override {
    const absl::StatusOr<std::string> unpacked = backup::Decompress(input);
    const auto rows = backup::DecodeRows(unpacked.ok() ? std::string_view(*unpacked) : input);
    CHECK(rows.ok() || absl::IsDataLoss(rows.status()));
    if (!rows.ok()) return;
    std::string again;
    for (const backup::Row& row : *rows) backup::PutRow(again, row);
    CHECK(backup::DecodeRows(again).value() == *rows);
  }

  std::vector<std::string> Seeds() const override {
    std::string rows;
    backup::PutRow(rows, {"a", "value"});
    backup::PutRow(rows, {"b", "", 1'800'000'000'000});
    backup::PutRow(rows, {.key = "c", .is_deleted = true});
    return {rows, backup::Compress(rows)};
  }
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeBackupRowsTarget() { return std::make_unique<BackupRowsTarget>(); }

}  // namespace flotilla::fuzz
