// The requests and responses of a loop's batch streams. They are used again, because Protobuf
// parses into a cleared message without allocating, and a handler fills one so.
//
// Not thread-safe. Messages that are not returned may be destroyed on any thread.
#ifndef FLOTILLA_STORE_SERVICE_MESSAGE_POOL_H_
#define FLOTILLA_STORE_SERVICE_MESSAGE_POOL_H_

#include <google/protobuf/arena.h>
#include <google/protobuf/message.h>

#include <array>
#include <cstddef>
#include <memory>
#include <vector>

namespace flotilla::store {

class MessagePool {
 public:
  using Message = google::protobuf::Message;

  // Of each kind. Those of small requests take about 1 KiB each.
  static constexpr size_t kMaxSpare = 512;

  // Both are empty when they are taken.
  struct Messages {
    Messages(const Message& request_type, const Message& response_type, size_t request_bytes);

    Message* request = nullptr;
    // Null for a request in the arena.
    std::unique_ptr<Message> own_request;
    std::unique_ptr<Message> response;
    // All that they have held, which bounds what they keep.
    size_t used_bytes = 0;
    // Answers come in any order, when their requests have left the CPU's cache. A request of
    // separate objects would then cost a miss for each. This holds those of a get or a put, and
    // leaves the whole within the allocator's small sizes.
    alignas(8) std::array<char, 680> block;
    google::protobuf::Arena arena{block.data(), block.size()};
  };

  // `kind` is a small number that always stands for the same two types of message.
  std::unique_ptr<Messages> Take(size_t kind, const Message& request, const Message& response,
                                 size_t request_bytes);
  // `bytes`: of both on the wire. A handler may have cleared more from the response, which still
  // takes memory. So that is kept only if it `is_plain`: it has held nothing but what was sent.
  void Return(size_t kind, std::unique_ptr<Messages> messages, size_t bytes, bool is_plain);

 private:
  std::vector<std::vector<std::unique_ptr<Messages>>> by_kind_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_MESSAGE_POOL_H_
