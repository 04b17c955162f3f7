#include "common/errors/errors.h"

#include <algorithm>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "common/base/bytes.h"

namespace flotilla::errors {

std::string_view NameIn(std::string_view message) {
  static constexpr std::string_view kNames[] = {
#define FLOTILLA_REGION_ERROR(...)
#define FLOTILLA_ERROR(constant, name, ...) name,
#define FLOTILLA_PHRASE(...)
#include "common/errors/error_table.inc"
  };
  const auto* const name = std::ranges::find(kNames, message.substr(0, message.find(':')));
  return name == std::end(kNames) ? "" : *name;
}

absl::Status Named(std::string_view name, absl::Status status) {
  if (!name.empty()) status.SetPayload(kNameMark, absl::Cord(ToAbsl(name)));
  return status;
}

absl::Status Refusal(std::string_view preface, std::string_view message) {
  absl::StatusCode code = absl::StatusCode::kFailedPrecondition;
  for (const Error& error : {kPermissionDenied, kQuotaExceeded}) {
    if (Is(message, error)) code = error.code;
  }
  return Named(NameIn(message), {code, std::string(preface).append(message)});
}

absl::Status Reworded(const absl::Status& status, std::string_view message) {
  absl::Status reworded(status.code(), ToAbsl(message));
  status.ForEachPayload([&](auto url, const auto& payload) { reworded.SetPayload(url, payload); });
  return reworded;
}

bool Is(const absl::Status& status, const Error& error) {
  return status.GetPayload(kNameMark) == absl::string_view(error.name);
}

bool Mentions(std::string_view message, const Phrase& phrase) {
  for (const absl::string_view words : absl::StrSplit(phrase.words, '|')) {
    if (absl::StrContains(ToAbsl(message), words)) return true;
  }
  return false;
}

}  // namespace flotilla::errors
