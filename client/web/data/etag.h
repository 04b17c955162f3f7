// Entity tags of values, and the preconditions of RFC 9110, section 13, on them.
#ifndef FLOTILLA_CLIENT_WEB_DATA_ETAG_H_
#define FLOTILLA_CLIENT_WEB_DATA_ETAG_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/http/request_reader.h"

namespace flotilla::web::data {

// A hash of 128 bits in hexadecimal, without quotes. Clients keep tags, and servers of several
// releases may run side by side, so the function must not change.
std::string ETagOf(std::string_view value);

// The value of If-Match or If-None-Match.
struct TagList {
  struct Tag {
    std::string text;
    bool is_weak = false;
  };

  bool HasWeakTag() const;
  // A proxy that compresses a response makes its tag weak. This server issues only strong tags, so
  // a weak one still stands for exactly one value.
  void MakeStrong();

  // "*".
  bool is_any = false;
  std::vector<Tag> tags = {};
};

// Also takes tags without quotes, which shells remove. The error names `header`.
absl::StatusOr<TagList> ParseTagList(std::string_view header, std::string_view text);

struct Preconditions {
  enum class Result { kHold, kIfMatchFails, kIfNoneMatchFails };

  std::optional<TagList> if_match = {};
  std::optional<TagList> if_none_match = {};

  bool empty() const { return !if_match && !if_none_match; }
  // `value` is null if the key does not exist.
  Result Evaluate(const std::string* value) const;
};

absl::StatusOr<Preconditions> PreconditionsOf(const http::Message& request);

}  // namespace flotilla::web::data

#endif  // FLOTILLA_CLIENT_WEB_DATA_ETAG_H_
