// The inventory of a cluster is complete, and agrees with the code and the manual.
#include "common/backup/inventory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "common/base/bytes.h"
#include "pd/recovery/metadata_copy.h"

namespace flotilla::backup {
namespace {

std::string TextOfFile(const std::filesystem::path& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

std::vector<std::string> PlacesOf(const ClusterPart& part) {
  return absl::StrSplit(ToAbsl(part.places), ' ', absl::SkipEmpty());
}

TEST(InventoryTest, EachKindOfRecordAndEachColumnFamilyHasAnEntry) {
  std::set<std::string> used;
  for (int cf = 0; cf < engine::kColumnFamilyCount; ++cf) used.insert("cf/" + std::to_string(cf));
  for (const auto& file : std::filesystem::recursive_directory_iterator("../../../pd")) {
    if (!file.is_regular_file()) continue;
    const std::vector<std::string> pieces = absl::StrSplit(TextOfFile(file), "\"m/");
    for (size_t i = 1; i < pieces.size(); ++i)
      used.insert("m/" + pieces[i].substr(0, pieces[i].find_first_of("/\"")));
  }
  used.erase("m/");
  std::set<std::string> listed;
  for (const ClusterPart& part : Inventory()) {
    for (const std::string& place : PlacesOf(part)) listed.insert(place);
  }
  EXPECT_THAT(listed, ::testing::ContainerEq(used)) << "see common/backup/inventory.cc";
}

TEST(InventoryTest, ARecoveryOfPdLacksWhatTheStoresNeitherCopyNorReport) {
  for (const ClusterPart& part : Inventory()) {
    if (part.name == "stores and regions") continue;
    for (const std::string& place : PlacesOf(part)) {
      EXPECT_EQ(pd::IsReported(place + "/"), part.pd_recovery == Fate::kLeftOut) << place;
    }
  }
}

TEST(InventoryTest, TheManualHasTheSameTable) {
  const std::map<Fate, std::string> words = {{Fate::kCarried, "carried"},
                                             {Fate::kOnRequest, "with `--settings`"},
                                             {Fate::kAsOfBackup, "as of the backup"},
                                             {Fate::kNamed, "left out"},
                                             {Fate::kLeftOut, "left out"},
                                             {Fate::kOwn, "its own"}};
  std::string table = "---|\n";
  for (const ClusterPart& part : Inventory()) {
    table.append("| ").append(part.name);
    for (const Fate fate : {part.backup, part.log, part.mirror, part.pd_recovery})
      table += " | " + words.at(fate);
    table += " |\n";
  }
  EXPECT_THAT(TextOfFile("../../../docs/operating/inventory.md"),
              ::testing::HasSubstr(table + "\n"));
}

}  // namespace
}  // namespace flotilla::backup
