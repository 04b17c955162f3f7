// The stream Write: a meta, and then batches of pairs in key order. It checks them, cuts them into
// pieces, and spools those. A failure is the status of the call, because TiDB repeats the upload
// after ResourceExhausted, Aborted and Unavailable, but never after an error in the response.
//
// Clients send the pairs to all replicas, and only the leader needs them. A store that knows it
// cannot ingest them keeps nothing. If it becomes the leader after all, the uuid is unknown.
//
// Threads: the handler is called on the loop thread, and works on that of ImportApi.
#ifndef FLOTILLA_STORE_IMPORT_UPLOAD_H_
#define FLOTILLA_STORE_IMPORT_UPLOAD_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "common/rpc/stream.h"
#include "store/import/spools.h"
#include "store/request/request_runner.h"

namespace flotilla::store {

inline constexpr size_t kMaxUuidBytes = 64;
// A piece is latched and decided at once, while other large commands wait. One pair may be larger.
inline constexpr uint64_t kImportPieceBytes = 1 << 20;

// All must outlive the stream.
struct UploadParts {
  const KeyCodec* codec = nullptr;
  const RequestRunner* runner = nullptr;
  Spools* spools = nullptr;
  uint64_t max_entry_bytes = 0;
  // As the methods of ImportApi.
  std::function<void(rpc::Done)> post;
  std::function<bool(const import_sstpb::SSTMeta&)> cannot_ingest;
  // Called once, when the stream holds no more memory.
  std::function<void()> on_ended;
};
std::shared_ptr<rpc::StreamHandler> NewUpload(UploadParts parts,
                                              std::shared_ptr<rpc::StreamControl> control);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_IMPORT_UPLOAD_H_
