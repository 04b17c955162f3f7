#include "store/service/message_pool.h"

#include <utility>

namespace flotilla::store {
namespace {

// Larger requests get no arena, because one does not reuse the space of arrays that have grown.
constexpr size_t kMaxBytesForArena = 2048;
// Messages that have held more are not kept.
constexpr size_t kMaxUsedBytes = 16 << 10;
constexpr size_t kMaxArenaBytes = 4 << 10;

}  // namespace

MessagePool::Messages::Messages(const Message& request_type, const Message& response_type,
                                size_t request_bytes)
    : response(response_type.New()) {
  request = request_type.New(request_bytes <= kMaxBytesForArena ? &arena : nullptr);
  if (request_bytes > kMaxBytesForArena) own_request.reset(request);
}

std::unique_ptr<MessagePool::Messages> MessagePool::Take(size_t kind, const Message& request,
                                                         const Message& response,
                                                         size_t request_bytes) {
  if (kind >= by_kind_.size() || by_kind_[kind].empty() || request_bytes > kMaxBytesForArena)
    return std::make_unique<Messages>(request, response, request_bytes);
  std::unique_ptr<Messages> messages = std::move(by_kind_[kind].back());
  by_kind_[kind].pop_back();
  return messages;
}

void MessagePool::Return(size_t kind, std::unique_ptr<Messages> messages, size_t bytes,
                         bool is_plain) {
  if (kind >= by_kind_.size()) by_kind_.resize(kind + 1);
  messages->used_bytes += bytes;
  if (messages->own_request != nullptr || messages->used_bytes > kMaxUsedBytes ||
      messages->arena.SpaceAllocated() > kMaxArenaBytes || by_kind_[kind].size() == kMaxSpare) {
    return;
  }
  messages->request->Clear();
  is_plain ? messages->response->Clear() : messages->response.reset(messages->response->New());
  by_kind_[kind].push_back(std::move(messages));
}

}  // namespace flotilla::store
