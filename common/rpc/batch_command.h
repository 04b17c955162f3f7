// The commands of a batch stream as bytes (proto/flotilla/batch_frame.proto). A command is a
// message with one field, whose number says what kind of request or response its body is.
#ifndef FLOTILLA_COMMON_RPC_BATCH_COMMAND_H_
#define FLOTILLA_COMMON_RPC_BATCH_COMMAND_H_

#include <google/protobuf/message.h>
#include <google/protobuf/repeated_field.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace flotilla::rpc {

// What the first bytes of a command show.
struct UnparsedCommand {
  explicit UnparsedCommand(std::string_view command);
  // These two are read from the context of a request; 0: not specified.
  uint64_t RegionId() const;
  uint64_t MaxExecutionMs() const;

  // The number of the first field, if that is a whole message; otherwise 0.
  int field = 0;
  std::string_view body;
  // No further field follows.
  bool is_alone = false;
};

// A frame that is cleared keeps its strings. It is replaced when they have more than this.
inline constexpr size_t kKeptFrameBytes = 128 << 10;

// Fills the one frame that a stream sends again and again. Not thread-safe.
class FrameWriter {
 public:
  // In the place of a field: the message is the command itself.
  static constexpr int kWhole = 0;

  // REQUIRES: `frame` is empty.
  template <typename Frame>
  void Begin(Frame& frame) {
    if (kept_bytes_ <= kKeptFrameBytes) return;
    frame = Frame();
    kept_bytes_ = 0;
  }
  // REQUIRES: `body` has not changed since its ByteSizeLong was called.
  void Add(int field, const google::protobuf::Message& body,
           google::protobuf::RepeatedPtrField<std::string>& commands);

 private:
  size_t kept_bytes_ = 0;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_BATCH_COMMAND_H_
