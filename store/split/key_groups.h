// Which keys must stay in one region: the records of a transactional key, and the raw keys of a
// group (common/base/key_group.h).
//
// A keyspace's groups never change, so the store asks PD once, when it first needs them. Code that
// chooses split keys uses what is known already. Every split then passes CheckSplit, which asks PD
// about the other keyspaces, so that a store that has just started divides no group either.
//
// Thread-safe; never blocks.
#ifndef FLOTILLA_STORE_SPLIT_KEY_GROUPS_H_
#define FLOTILLA_STORE_SPLIT_KEY_GROUPS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/key_group.h"
#include "common/env/clock.h"
#include "common/pdclient/pd_client.h"
#include "store/format/key_codec.h"

namespace flotilla::store {

class KeyGroups {
 public:
  // Keyspaces that are remembered; beyond that all are forgotten and loaded again.
  static constexpr size_t kMaxKeyspaces = 1 << 16;
  // For so long requests are told to wait for PD's first answer about a keyspace.
  static constexpr env::Duration kPatience = std::chrono::seconds(1);

  // All must outlive this and the checks that are under way.
  KeyGroups(const KeyCodec* codec, pdclient::PdClient* pd, const env::Clock* clock);

  const KeyCodec& codec() const { return *codec_; }

  // The greatest split key at or below a record's key, as far as the groups are known.
  std::string BoundaryBefore(std::string_view record_key) const;

  // Calls back with `engine_keys` if none lies inside a group, maybe before it returns. Unavailable
  // if PD is needed and does not answer. After SplitInsideGroup, BoundaryBefore knows that
  // keyspace. REQUIRES: the keys pass KeyCodec::CheckBoundary.
  void CheckSplit(std::vector<std::string> engine_keys,
                  pdclient::Callback<std::vector<std::string>> done);

  // The rule for a raw request key. ServerIsBusy while PD is being asked; nullopt if PD has not
  // answered within kPatience.
  absl::StatusOr<std::optional<KeyGrouping>> RuleFor(std::string_view request_key);

 private:
  // Outlives this for answers of PD that still come.
  class Cache;
  struct Check;

  // Takes a request key or an engine key, which begin alike. nullopt: it is certainly in no group.
  std::optional<uint32_t> KeyspaceOf(std::string_view key) const;
  void Load(uint32_t keyspace, pdclient::Callback<KeyGrouping> done);
  void Continue(std::unique_ptr<Check> check);

  const KeyCodec* const codec_;
  pdclient::PdClient* const pd_;
  const env::Clock* const clock_;
  const std::shared_ptr<Cache> cache_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SPLIT_KEY_GROUPS_H_
