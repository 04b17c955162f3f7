// A compare-and-swap of several raw keys. Lifecycle:
//
//   Check      RPC thread (kv/group_api): the keys are of one group and lie in the region;
//              raft worker: the region's version, as for a write
//   Apply      apply worker: compares, then applies all operations in one batch, or none
//   OnApplied  nothing but the proposer's callback
#ifndef FLOTILLA_STORE_OPERATION_GROUP_SWAP_H_
#define FLOTILLA_STORE_OPERATION_GROUP_SWAP_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/engine/kv_engine.h"
#include "common/multiraft/state_machine.h"
#include "store/region/region_index.h"

namespace flotilla::store {

struct GroupSwap {
  struct Condition {
    std::string_view key;  // In the engine's form.
    // The user's value; nullopt: the key is absent.
    std::optional<std::string_view> expected;
  };

  // The proposer's wall clock, by which an expired value counts as absent on every replica.
  uint64_t now_ms = 0;
  std::vector<Condition> conditions;
  // The body of a kWrite.
  std::string_view operations;
};

std::string EncodeGroupSwap(uint64_t version, const GroupSwap& command);
// The views point into `body`.
absl::StatusOr<GroupSwap> DecodeGroupSwap(std::string_view body);

// What it found: CommandResult::payload.
struct GroupSwapOutcome {
  bool swapped = false;
  // If not: the user's value for each condition.
  std::vector<std::optional<std::string_view>> current;
};
absl::StatusOr<GroupSwapOutcome> DecodeGroupSwapOutcome(std::string_view payload);

// Limits the values in an outcome. It is a constant because apply must not depend on options.
inline constexpr uint64_t kMaxGroupOutcomeBytes = 32 << 20;

// ResourceExhausted: a condition does not hold, and the outcome would be too large.
multiraft::CommandResult ApplyGroupSwap(multiraft::ApplyContext& context,
                                        const engine::KvEngine& engine, const GroupSwap& command,
                                        PublishedPeer& peer);
// The result of the command if a condition does not hold in the engine.
absl::StatusOr<std::optional<multiraft::CommandResult>> RefusalOf(const engine::KvEngine& engine,
                                                                  const GroupSwap& command,
                                                                  PublishedPeer& peer);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_OPERATION_GROUP_SWAP_H_
