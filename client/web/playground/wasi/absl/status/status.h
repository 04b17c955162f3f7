// The part of absl::Status that the Raft core uses, for the WebAssembly build only. Debian ships
// abseil's headers without its sources, and its Status needs Cord and Mutex, which need threads.
// tests/web/playground_core_test.py compares the results with those of the real one.
#ifndef FLOTILLA_CLIENT_WEB_PLAYGROUND_WASI_ABSL_STATUS_STATUS_H_
#define FLOTILLA_CLIENT_WEB_PLAYGROUND_WASI_ABSL_STATUS_STATUS_H_

#include <ostream>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/string_view.h"

namespace absl {

class [[nodiscard]] Status {
 public:
  Status() = default;
  Status(std::string_view code_name, std::string message)
      : code_name_(code_name), message_(std::move(message)) {}

  bool ok() const { return code_name_.empty(); }
  std::string_view code_name() const { return code_name_; }
  string_view message() const { return message_; }
  std::string ToString() const { return ok() ? "OK" : std::string(code_name_) + ": " + message_; }
  void IgnoreError() const {}

 private:
  std::string_view code_name_;
  std::string message_;
};

inline Status OkStatus() { return {}; }

inline std::ostream& operator<<(std::ostream& out, const Status& status) {
  return out << status.ToString();
}

#define FLOTILLA_STATUS_CODE(Name, NAME)                                                 \
  inline Status Name##Error(std::string message) { return {#NAME, std::move(message)}; } \
  inline bool Is##Name(const Status& status) { return status.code_name() == #NAME; }

FLOTILLA_STATUS_CODE(DataLoss, DATA_LOSS)
FLOTILLA_STATUS_CODE(DeadlineExceeded, DEADLINE_EXCEEDED)
FLOTILLA_STATUS_CODE(FailedPrecondition, FAILED_PRECONDITION)
FLOTILLA_STATUS_CODE(InvalidArgument, INVALID_ARGUMENT)
FLOTILLA_STATUS_CODE(NotFound, NOT_FOUND)
FLOTILLA_STATUS_CODE(OutOfRange, OUT_OF_RANGE)
FLOTILLA_STATUS_CODE(ResourceExhausted, RESOURCE_EXHAUSTED)
FLOTILLA_STATUS_CODE(Unavailable, UNAVAILABLE)
FLOTILLA_STATUS_CODE(Unimplemented, UNIMPLEMENTED)

#undef FLOTILLA_STATUS_CODE

}  // namespace absl

#endif  // FLOTILLA_CLIENT_WEB_PLAYGROUND_WASI_ABSL_STATUS_STATUS_H_
