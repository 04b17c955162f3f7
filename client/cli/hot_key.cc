#include <spdlog/fmt/fmt.h>

#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>

#include "client/cli/byte_text.h"
#include "client/cli/cluster_health.h"
#include "client/cli/table.h"
#include "client/key_codec.h"
#include "client/partitioning.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

// Fills in the user's key, and the keyspace that has it.
void FindOwner(const std::vector<keyspacepb::KeyspaceMeta>& keyspaces,
               const std::string& region_key, HotKey& key) {
  key.user_key = region_key;
  for (const keyspacepb::KeyspaceMeta& keyspace : keyspaces) {
    const auto codec = client::CodecOf(keyspace);
    if (!codec.ok()) continue;
    const auto bounds = codec->ToRequestBounds({region_key, ""});
    if (!bounds.ok() || !codec->WholeRange().Contains(bounds->start)) continue;
    const auto user_key = codec->ToUserKey(bounds->start);
    if (!user_key.ok()) continue;
    key.keyspace = keyspace.name();
    key.user_key = std::string(*user_key);
    return;
  }
}

}  // namespace

absl::StatusOr<std::vector<HotKey>> LoadHotKeys(client::Admin& admin) {
  std::vector<HotKey> keys;
  const absl::StatusOr<std::vector<registry::v1::HotKey>> reports = admin.steering().HotKeys();
  // Keys are data of users, which certificates of stores and PD members may not read.
  const bool may_not_read = absl::IsPermissionDenied(reports.status());
  if (may_not_read || absl::IsUnimplemented(reports.status())) return keys;
  if (!reports.ok()) return reports.status();
  if (reports->empty()) return keys;
  ASSIGN_OR_RETURN(const std::vector<keyspacepb::KeyspaceMeta> keyspaces, admin.Keyspaces());
  for (const registry::v1::HotKey& report : *reports) {
    HotKey key;
    FindOwner(keyspaces, report.key(), key);
    key.region_id = report.region_id();
    key.requests_per_second = report.requests_per_second();
    key.bytes_per_second = report.bytes_per_second();
    keys.push_back(std::move(key));
  }
  return keys;
}

std::string Describe(const HotKey& key) {
  const auto whole = [](double value) { return static_cast<uint64_t>(std::llround(value)); };
  return fmt::format(
      "the key {}{} is hot: about {} requests and {} a second. A split of region {} does not "
      "spread one key: cache it in the clients, or write it as several keys",
      ToText(key.user_key), key.keyspace.empty() ? "" : " of keyspace " + key.keyspace,
      WithCommas(whole(key.requests_per_second)), HumanBytes(whole(key.bytes_per_second)),
      key.region_id);
}

Json HotKeysToJson(const std::vector<HotKey>& keys) {
  Json list = Json::array();
  for (const HotKey& key : keys) {
    Json& one = list.emplace_back(Json::object());
    AddBytes(one, "key", key.user_key);
    if (!key.keyspace.empty()) one["keyspace"] = key.keyspace;
    one["region"] = key.region_id;
    one["requests_per_second"] = key.requests_per_second;
    one["bytes_per_second"] = key.bytes_per_second;
  }
  return list;
}

}  // namespace flotilla::cli
