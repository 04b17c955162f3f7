#include "common/engine/engine_version.h"

#include <rocksdb/version.h>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace flotilla::engine {

std::string EngineVersion() {
  const std::string release = "RocksDB " + rocksdb::GetRocksVersionAsString();
  const auto& properties = rocksdb::GetRocksBuildProperties();
  // cmake/rocksdb/build sets the tag.
  if (const auto found = properties.find("rocksdb_build_git_tag"); found != properties.end()) {
    absl::string_view tag = found->second;
    if (absl::ConsumePrefix(&tag, "flotilla-") && absl::ConsumeSuffix(&tag, "-patches")) {
      return absl::StrCat(release, " (built in, ", tag, " patches)");
    }
  }
  return release + " (system library)";
}

}  // namespace flotilla::engine
