#include "store/id_findings.h"

#include <algorithm>
#include <memory>
#include <string>

#include "common/base/coding.h"
#include "common/base/log.h"
#include "store/region/region_storage.h"

namespace flotilla::store {
namespace {

constexpr int kMaxKeyspaces = 1000;
constexpr size_t kKeyspacePrefixBytes = 4;  // 'r' and the keyspace's id.

uint64_t HighestId(const RegionState& state) {
  uint64_t id = std::max(state.region.id(), state.peer_id.value());
  for (const metapb::Peer& peer : state.region.peers()) {
    id = std::max({id, peer.id(), peer.store_id()});
  }
  return id;
}

// "r" and the id, big-endian in three bytes.
std::string PrefixOf(uint32_t keyspace) {
  std::string prefix;
  PutBigEndian32(prefix, keyspace);
  prefix[0] = 'r';
  return prefix;
}

void FindKeyspaces(const engine::KvEngine& engine, const KeyCodec& codec,
                   pdrecovery::v1::Findings& findings) {
  const auto it = engine.NewIterator(engine::ColumnFamily::kDefault);
  std::string key;
  it->Seek(codec.Encode(PrefixOf(0)));
  while (it->Valid() && findings.keyspaces_size() < kMaxKeyspaces) {
    if (!codec.Decode(it->key(), key).ok() || key.size() < kKeyspacePrefixBytes || key[0] != 'r')
      break;
    key[0] = 0;
    std::string_view rest = key;
    uint32_t keyspace = 0;
    GetBigEndian32(rest, keyspace);
    findings.add_keyspaces(keyspace);
    if (keyspace >= 0xFFFFFF) break;
    it->Seek(codec.Encode(PrefixOf(keyspace + 1)));
  }
  if (findings.keyspaces_size() < kMaxKeyspaces) return;
  // New ids must begin beyond the highest one.
  it->SeekForPrev(codec.Encode("s"));
  if (!it->Valid() || !codec.Decode(it->key(), key).ok() || key.size() < kKeyspacePrefixBytes)
    return;
  if (key[0] != 'r') return;
  key[0] = 0;
  std::string_view rest = key;
  uint32_t last = 0;
  GetBigEndian32(rest, last);
  findings.add_keyspaces(last);
}

}  // namespace

pdrecovery::v1::Findings FindIds(const engine::KvEngine& engine, const KeyCodec& codec) {
  pdrecovery::v1::Findings findings;
  const auto regions = LoadRegions(engine);
  if (!regions.ok())
    LOG_WARN("could not read the regions for the report to PD: {}", regions.status().ToString());
  if (regions.ok()) {
    for (const PersistedRegion& region : *regions) {
      findings.set_max_id(std::max(findings.max_id(), HighestId(region.state)));
    }
  }
  if (codec.version() == ApiVersion::kV2) FindKeyspaces(engine, codec, findings);
  return findings;
}

}  // namespace flotilla::store
