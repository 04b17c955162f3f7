// Converts between the plain data of boundary.h and the application's strings and statuses.
#ifndef FLOTILLA_CLIENT_INTERNAL_BOUND_ANSWER_H_
#define FLOTILLA_CLIENT_INTERNAL_BOUND_ANSWER_H_

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "flotilla/client/internal/boundary.h"
#include "flotilla/client/internal/undetermined.h"

namespace flotilla::client::internal {

inline boundary::Bytes View(const std::string& text) { return {text.data(), text.size()}; }
inline std::string Copy(const boundary::Bytes& bytes) {
  return std::string(bytes.data, bytes.size);
}

inline absl::Status StatusOf(const boundary::Answer& answer) {
  if (answer.is_undetermined) return Undetermined(Copy(answer.message));
  return absl::Status(static_cast<absl::StatusCode>(answer.code), Copy(answer.message));
}

// A boundary::Done whose context is an absl::Status.
inline void KeepStatus(void* context, const boundary::Answer* answer) {
  *static_cast<absl::Status*>(context) = StatusOf(*answer);
}

inline std::string MetricsOf(boundary::Client* client) {
  std::string text;
  const boundary::Done copy = [](void* context, const boundary::Answer* answer) {
    *static_cast<std::string*>(context) = Copy(answer->message);
  };
  boundary::flotilla_client_v1_metrics(client, copy, &text);
  return text;
}

// Takes an answer, and gives `callback` its failure or what `convert` makes of it.
template <typename Callback, typename Convert>
auto AnswerTo(Callback callback, Convert convert) {
  return [callback = std::move(callback), convert](const boundary::Answer& answer) mutable {
    if (answer.code != 0) return std::move(callback)(StatusOf(answer));
    std::move(callback)(convert(answer));
  };
}

}  // namespace flotilla::client::internal

#endif  // FLOTILLA_CLIENT_INTERNAL_BOUND_ANSWER_H_
