// Marks a status as undetermined: the outcome of the write is unknown.
#ifndef FLOTILLA_CLIENT_INTERNAL_UNDETERMINED_H_
#define FLOTILLA_CLIENT_INTERNAL_UNDETERMINED_H_

#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"

namespace flotilla::client::internal {

inline constexpr char kUndeterminedMark[] = "flotilla/undetermined";

inline absl::Status Undetermined(const std::string& message) {
  absl::Status status = absl::UnknownError(message);
  status.SetPayload(kUndeterminedMark, absl::Cord());
  return status;
}

inline bool IsUndetermined(const absl::Status& status) {
  return status.GetPayload(kUndeterminedMark).has_value();
}

}  // namespace flotilla::client::internal

#endif  // FLOTILLA_CLIENT_INTERNAL_UNDETERMINED_H_
