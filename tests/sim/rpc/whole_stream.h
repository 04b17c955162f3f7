// The client of a stream: it sends all its requests, and collects the responses.
#ifndef FLOTILLA_TESTS_SIM_RPC_WHOLE_STREAM_H_
#define FLOTILLA_TESTS_SIM_RPC_WHOLE_STREAM_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/sim/node/process.h"
#include "tests/sim/rpc/stream_end.h"

namespace flotilla::sim {

template <typename Request, typename Response>
struct WholeStream final : rpc::ClientStreamHandler {
  std::unique_ptr<Message> NewIncoming() const override { return std::make_unique<Response>(); }
  std::unique_ptr<Message> NewOutgoing() const override { return std::make_unique<Request>(); }
  void OnIncoming(Message* message) override {
    responses.push_back(*static_cast<Response*>(message));
  }
  bool FillNext(Message* message) override {
    if (sent == requests.size()) return false;
    message->CopyFrom(requests[sent++]);
    return true;
  }
  void OnClosed(const absl::Status& closed) override { status = closed; }

  std::vector<Request> requests;
  size_t sent = 0;
  std::vector<Response> responses;
  std::optional<absl::Status> status;
};

template <typename Response, typename Request>
auto OpenWholeStream(Process& client, const std::string& host, std::string_view method,
                     std::vector<Request> requests) {
  auto stream = std::make_shared<WholeStream<Request, Response>>();
  stream->requests = std::move(requests);
  const auto end = client.loop.OpenStream(client.pool.Get(host), method, stream);
  static_cast<StreamEnd&>(*end).HalfClose();
  return stream;
}

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_RPC_WHOLE_STREAM_H_
