// The server's end of a stream, as a handler's test sees it.
#ifndef FLOTILLA_TESTS_PD_STREAM_CONTROL_H_
#define FLOTILLA_TESTS_PD_STREAM_CONTROL_H_

#include <optional>
#include <string>
#include <utility>

#include "common/rpc/stream.h"

namespace flotilla::pd {

class RecordingControl final : public rpc::StreamControl {
 public:
  void Wake() override { ++wakes; }
  void Close(absl::Status status) override { closed = std::move(status); }
  std::string peer() const override { return "test"; }
  std::shared_ptr<const auth::Caller> caller() const override { return client; }
  std::string Metadata(std::string_view key) const override {
    return key == "hasleader" && requires_leader ? "true" : "";
  }

  std::shared_ptr<const auth::Caller> client;
  bool requires_leader = false;
  int wakes = 0;
  std::optional<absl::Status> closed;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_STREAM_CONTROL_H_
