#include "store/operation/purge.h"

#include <utility>

#include "common/backup/fence.h"
#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "store/format/command.h"
#include "store/operation/fence.h"
#include "store/region/region_storage.h"

namespace flotilla::store {

std::string EncodePurge(uint64_t version, const PurgeCommand& command) {
  std::string out;
  PutCommandHeader(out, {CommandKind::kPurge, version});
  PutLengthPrefixed(out, command.range.start);
  PutLengthPrefixed(out, command.range.end);
  command.deleted.AppendToString(&out);
  return out;
}

absl::StatusOr<PurgeCommand> DecodePurge(std::string_view body) {
  PurgeCommand command;
  std::string_view start, end;
  const bool is_whole = GetLengthPrefixed(body, start) && GetLengthPrefixed(body, end) &&
                        command.deleted.ParseFromArray(body.data(), static_cast<int>(body.size()));
  command.range = {std::string(start), std::string(end)};
  if (!is_whole || command.range.IsEmpty()) return absl::DataLossError("malformed purge command");
  return command;
}

multiraft::CommandResult ApplyPurge(multiraft::ApplyContext& context,
                                    const engine::KvEngine& engine, PeerId self,
                                    const PurgeCommand& command, Region& region,
                                    PublishedPeer& peer) {
  CHECK_OK(RaiseDeletedKeyspaces(context.batch(), engine, command.deleted));
  // Setting the same fence again raises the version and clears the range.
  return ApplyFence(context, self, {backup::FenceOf(region.meta()), {command.range}}, region, peer,
                    /*safe_points=*/nullptr);
}

absl::Status AdoptDeletedKeyspaces(const engine::KvEngine& engine, const KeyCodec* codec) {
  if (codec == nullptr) return absl::OkStatus();
  ASSIGN_OR_RETURN(keyspace::v1::DeletedKeyspaces deleted, LoadDeletedKeyspaces(engine));
  codec->deleted_keyspaces().Set(std::move(deleted));
  return absl::OkStatus();
}

}  // namespace flotilla::store
