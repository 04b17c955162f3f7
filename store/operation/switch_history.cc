#include "store/operation/switch_history.h"

#include <optional>
#include <utility>

#include "common/backup/fence.h"
#include "common/base/check.h"
#include "common/errors/errors.h"
#include "store/format/command.h"
#include "store/operation/fence.h"

namespace flotilla::store {

std::string EncodeSwitchHistory(uint64_t version, const backup::HistoryState& state) {
  std::string out;
  PutCommandHeader(out, {CommandKind::kSwitchHistory, version});
  return out.append(backup::EncodeHistoryState(state));
}

multiraft::CommandResult ApplySwitchHistory(multiraft::ApplyContext& context, PeerId self,
                                            std::string_view body, Region& region,
                                            PublishedPeer& peer) {
  const std::optional<backup::HistoryState> state = backup::DecodeHistoryState(body);
  CHECK(state.has_value()) << "malformed switch of history";
  if (absl::Status status = region.CheckNotMerging(); !status.ok()) return {status, {}, nullptr};
  metapb::Region meta = region.meta();
  backup::SetHistory(meta, *state);
  region = Region(std::move(meta));
  // Setting the same fence again raises the version, and writes the region's state.
  return ApplyFence(context, self, {backup::FenceOf(region.meta()), {}}, region, peer,
                    /*safe_points=*/nullptr);
}

bool HasHistory(const KeyCodec& codec, const Region& region, std::string_view key) {
  return key.starts_with('r') && region.history().Records(codec.HasHistoryBit(key));
}

absl::Status CheckHistory(const KeyCodec& codec, const Region& region, std::string_view key,
                          uint64_t after) {
  if (!HasHistory(codec, region, key)) {
    return errors::kNoHistory.Status("these raw keys have no history");
  }
  if (after >= region.history().Since(codec.HasHistoryBit(key))) return absl::OkStatus();
  return errors::kHistoryLost.Status("the history of these keys began after timestamp ", after);
}

}  // namespace flotilla::store
