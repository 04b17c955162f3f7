// Makes gRPC 1.51 acknowledge small messages together. On its own, it sends a WINDOW_UPDATE as soon
// as a stream that has received anything waits for more. So each message between stores costs a
// second packet, which wakes its sender. Later releases wait until much of the window is used.
//
// There is no option for that, so this file takes the place of one function of the shared library.
// It only ever grants more than gRPC would, and thus cannot stall a stream. It is for our own
// servers, because in the client library it would change the gRPC of other people's programs.
#include <dlfcn.h>

#include <cstdint>

#include "common/base/check.h"

// int64_t grpc_core::chttp2::StreamFlowControl::DesiredAnnounceSize() const
#define FLOTILLA_ANNOUNCE_SIZE "_ZNK9grpc_core6chttp217StreamFlowControl19DesiredAnnounceSizeEv"

namespace flotilla::rpc {

int64_t AnnounceSizeWithCredit(const void* stream) __asm__(FLOTILLA_ANNOUNCE_SIZE);

int64_t AnnounceSizeWithCredit(const void* stream) {
  // A new stream asks only for the header of its first message, and most have no second one.
  constexpr int64_t kHeaderBytes = 5;
  // From half of the usual window of 64 KiB on, gRPC would send an update that could have waited.
  constexpr int64_t kCreditBytes = 24 << 10;
  static const auto announce_size =
      reinterpret_cast<int64_t (*)(const void*)>(dlsym(RTLD_NEXT, FLOTILLA_ANNOUNCE_SIZE));
  CHECK(announce_size != nullptr);
  const int64_t bytes = announce_size(stream);
  return bytes > kHeaderBytes ? bytes + kCreditBytes : bytes;
}

}  // namespace flotilla::rpc
