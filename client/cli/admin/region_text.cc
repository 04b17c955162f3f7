#include "client/cli/admin/region_text.h"

#include <spdlog/fmt/fmt.h>

#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>

#include "client/toolkit/byte_text.h"
#include "client/toolkit/tidb_keys.h"

namespace flotilla::cli {
namespace {

constexpr size_t kMaxBoundaryText = 40;

bool Differs(const toolkit::RegionChecks& checks, uint64_t region_id, uint64_t peer_id) {
  const auto it = checks.find(region_id);
  return it != checks.end() && toolkit::HasPeer(it->second.differing(), peer_id);
}

std::string_view CheckText(repair::v1::Comparison::Agreement agreement) {
  switch (agreement) {
    case repair::v1::Comparison::EQUAL:
      return "equal";
    case repair::v1::Comparison::DIFFERS:
      return "differs";
    default:
      return "incomplete";
  }
}

// "350 (1.5 KiB)".
std::string RateText(double keys, double bytes) {
  if (keys == 0 && bytes == 0) return "0";
  const std::string number = keys < 10
                                 ? fmt::format("{:.1f}", keys)
                                 : toolkit::WithCommas(static_cast<uint64_t>(std::llround(keys)));
  return fmt::format("{} ({})", number,
                     toolkit::HumanBytes(static_cast<uint64_t>(std::llround(bytes))));
}

std::string Shorten(std::string text) {
  if (text.size() <= kMaxBoundaryText) return text;
  text.resize(kMaxBoundaryText - 3);
  return text + "...";
}

}  // namespace

std::string BoundaryText(const client::KeyCodec& codec, std::string_view region_key,
                         const Console& console) {
  if (region_key.empty()) return "";
  const auto bounds = codec.ToRequestBounds({std::string(region_key), ""});
  if (bounds.ok()) {
    const auto place = codec.PlaceOf(bounds->start);
    if (!place.ok()) {
      const auto of_txn = client::KeyCodec::TxnV2(codec.keyspace()).PlaceOf(bounds->start);
      return of_txn.ok() ? "txn:" + console.Text(of_txn->user_key)
                         : "raw:" + console.Text(bounds->start);
    }
    if (!codec.is_hashed()) return console.Text(place->user_key);
    const std::string arc = fmt::format("arc {}", place->arc);
    return place->user_key.empty() ? arc : arc + " " + console.Text(place->user_key);
  }
  return "raw:" + console.Text(region_key);
}

std::string BoundaryLabel(const client::KeyCodec& codec, std::string_view region_key,
                          const Console& console) {
  const auto bounds = client::KeyCodec::TxnV1().ToRequestBounds({std::string(region_key), ""});
  if (bounds.ok() && console.form == toolkit::ByteForm::kEscaped) {
    if (auto label = toolkit::TidbKeyText(bounds->start)) return *std::move(label);
  }
  return BoundaryText(codec, region_key, console);
}

Json RegionToJson(const client::KeyCodec& codec, const pdpb::Region& region, const Console& console,
                  const RegionFacts& facts) {
  const metapb::Region& meta = region.region();
  Json json{{"id", meta.id()},
            {"start_key", BoundaryText(codec, meta.start_key(), console)},
            {"end_key", BoundaryText(codec, meta.end_key(), console)},
            {"start_region_key_hex", toolkit::ToText(meta.start_key(), toolkit::ByteForm::kHex)},
            {"end_region_key_hex", toolkit::ToText(meta.end_key(), toolkit::ByteForm::kHex)},
            {"conf_ver", meta.region_epoch().conf_ver()},
            {"version", meta.region_epoch().version()},
            {"leader_store", region.leader().store_id()}};
  if (const auto it = facts.figures.find(meta.id()); it != facts.figures.end()) {
    const steering::v1::RegionSize& figures = it->second;
    json["approximate_bytes"] = figures.approximate_bytes();
    json["approximate_keys"] = figures.approximate_keys();
    for (const std::string& text : figures.violations()) json["violations"].push_back(text);
    json["written_bytes_per_second"] = figures.written_bytes_per_second();
    json["written_keys_per_second"] = figures.written_keys_per_second();
    json["read_bytes_per_second"] = figures.read_bytes_per_second();
    json["read_keys_per_second"] = figures.read_keys_per_second();
  }
  if (const auto it = facts.checks.find(meta.id()); it != facts.checks.end()) {
    json["last_check"] = CheckText(it->second.agreement());
    if (it->second.checked_at_ms() > 0) json["last_check_ms"] = it->second.checked_at_ms();
  }
  Json& peers = json["peers"] = Json::array();
  for (const metapb::Peer& peer : meta.peers()) {
    peers.push_back({{"id", peer.id()},
                     {"store", peer.store_id()},
                     {"role", toolkit::RoleName(peer.role())},
                     {"is_leader", peer.id() == region.leader().id()},
                     {"is_down", toolkit::IsDown(region, peer.id())},
                     {"is_pending", toolkit::HasPeer(region.pending_peers(), peer.id())},
                     {"differs", Differs(facts.checks, meta.id(), peer.id())}});
  }
  return json;
}

std::string PeersText(const pdpb::Region& region, const toolkit::RegionChecks& checks) {
  std::string text;
  for (const metapb::Peer& peer : region.region().peers()) {
    if (!text.empty()) text += ' ';
    text += std::to_string(peer.store_id());
    if (peer.id() == region.leader().id()) text += '*';
    if (peer.role() != metapb::PeerRole::Voter)
      text += fmt::format("({})", toolkit::RoleName(peer.role()));
    if (toolkit::IsDown(region, peer.id())) text += "(down)";
    if (Differs(checks, region.region().id(), peer.id())) text += "(differs)";
    if (toolkit::HasPeer(region.pending_peers(), peer.id())) text += "(pending)";
  }
  return text;
}

toolkit::Table MakeRegionTable() {
  return toolkit::Table({">REGION", "START", "END", ">EPOCH", ">SIZE", ">RECORDS",
                         ">WRITES/S (BYTES)", ">READS/S (BYTES)", "STORES (* LEADS)"});
}

void AddRegionRow(toolkit::Table& table, const client::KeyCodec& codec, const pdpb::Region& region,
                  const Console& console, const RegionFacts& facts) {
  const metapb::Region& meta = region.region();
  const auto it = facts.figures.find(meta.id());
  const bool is_known = it != facts.figures.end();
  const steering::v1::RegionSize figures = is_known ? it->second : steering::v1::RegionSize();
  const auto known = [is_known](std::string text) {
    return is_known ? std::move(text) : std::string("?");
  };
  table.AddRow(
      {std::to_string(meta.id()), Shorten(BoundaryLabel(codec, meta.start_key(), console)),
       Shorten(BoundaryLabel(codec, meta.end_key(), console)),
       fmt::format("{}.{}", meta.region_epoch().conf_ver(), meta.region_epoch().version()),
       known(toolkit::HumanBytes(figures.approximate_bytes())),
       known(toolkit::WithCommas(figures.approximate_keys())),
       known(RateText(figures.written_keys_per_second(), figures.written_bytes_per_second())),
       known(RateText(figures.read_keys_per_second(), figures.read_bytes_per_second())),
       PeersText(region, facts.checks)});
}

}  // namespace flotilla::cli
