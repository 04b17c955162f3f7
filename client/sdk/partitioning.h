// How a keyspace spreads its keys over regions, as its config says when it is created:
//
//   partitioning=range   in key order; the default.
//   partitioning=hash    by hash, on a ring of arcs=N (docs/internals/ring.md).
//   partitioning=hash-group   the same, by the hash of the key's group (common/base/key_group.h).
#ifndef FLOTILLA_CLIENT_SDK_PARTITIONING_H_
#define FLOTILLA_CLIENT_SDK_PARTITIONING_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "client/sdk/key_codec.h"
#include "tikv/keyspacepb.pb.h"

namespace flotilla::client {

inline constexpr uint32_t kFewestArcs = 2;
inline constexpr uint32_t kMaxArcs = 4096;
inline constexpr uint32_t kDefaultArcs = 64;

// The key codec of the keyspace. FailedPrecondition, with the name, if its config has a
// partitioning that this client does not support: a wrong guess would miss its keys.
absl::StatusOr<KeyCodec> CodecOf(const keyspacepb::KeyspaceMeta& keyspace);

struct KeyspaceWish {
  // 0: it is partitioned by range.
  uint64_t arcs = 0;
  // 0: as in the cluster's placement rules.
  uint64_t replicas = 0;
  std::string group_separator;
  bool has_history = false;
};

// The config with which to create a keyspace. PD checks the number of replicas.
absl::StatusOr<std::map<std::string, std::string>> ConfigOf(const KeyspaceWish& wish);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_PARTITIONING_H_
