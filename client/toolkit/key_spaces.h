// Translates the boundaries of regions to keyspaces and the keys of their users.
#ifndef FLOTILLA_CLIENT_TOOLKIT_KEY_SPACES_H_
#define FLOTILLA_CLIENT_TOOLKIT_KEY_SPACES_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/sdk/admin.h"
#include "client/sdk/key_codec.h"
#include "client/toolkit/json.h"
#include "tikv/keyspacepb.pb.h"

namespace flotilla::toolkit {

// The spaces of keys: of each keyspace the raw keys and the transactional ones.
class KeySpaces {
 public:
  static constexpr int64_t kNone = -1;

  struct Place {
    int64_t space = kNone;
    uint32_t arc = 0;
    // In the escaped form of the command line. Outside of all spaces: the whole boundary.
    std::string key;
    // The same for people to read, which differs for TiDB's keys.
    std::string label;
  };

  // Keys of one space, for people to read.
  struct Range {
    // Such as `raw keys of keyspace DEFAULT from "a" up to "b"`.
    std::string ToText() const;

    // Empty: keys without a keyspace.
    std::string keyspace;
    bool is_transactional = false;
    // A shortened key in quotes, after its arc if the keyspace is hashed. Empty: not bounded.
    std::string from = {};
    std::string to = {};
    // True for the range that PlainKeysIn returns.
    bool is_beside_keyspaces = false;
    // If a bound is a key of TiDB, what the text says instead.
    std::optional<std::string> from_label = {};
    std::optional<std::string> to_label = {};
  };

  KeySpaces() = default;
  explicit KeySpaces(const std::vector<keyspacepb::KeyspaceMeta>& keyspaces);
  // One space without a name. The boundaries show whether its keys are transactional.
  static KeySpaces OfApiV1(const std::vector<pdpb::Region>& regions);

  Place PlaceOf(std::string_view boundary) const;
  // Returns the place of a region's first key. PD does not cut the default keyspace out, so a
  // region that begins outside of all spaces counts as the start of the first one it reaches into.
  Place StartOf(const metapb::Region& region) const;
  // The parts of the first `limit` spaces that lie in a range of region keys.
  std::vector<Range> RangesIn(const KeyRange& region_keys, size_t limit) const;
  // A cluster with keyspaces also holds the transactional keys of API V1, all that begin with
  // neither r nor x. None if the range of region keys cannot contain any.
  std::optional<Range> PlainKeysIn(const KeyRange& region_keys) const;
  // [{"id", "keyspace", "transactional", "arcs"}]
  toolkit::Json ToJson() const;

 private:
  struct Space {
    std::string keyspace;
    bool is_transactional;
    client::KeyCodec codec;
  };

  // By twice the keyspace's id, plus one for transactional keys.
  std::map<int64_t, Space> spaces_;
  // Their ids, by the region key at which they begin.
  std::map<std::string, int64_t> starts_;
};

// `regions` are needed only if the cluster has no keyspaces.
absl::StatusOr<KeySpaces> LoadKeySpaces(client::Admin& admin, bool has_keyspaces,
                                        const std::vector<pdpb::Region>& regions);

// For lists: at most 80 bytes of the text of a key, and an ellipsis if there are more.
std::string ShortenKey(std::string key);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_KEY_SPACES_H_
