// Validates a JSON text and finds the members of its outer object, in one pass without allocation.
// It is a shortcut for ordinary values: what it does not accept is left to SQLite, whose parser
// takes several times as long.
//
// Not thread-safe.
#ifndef FLOTILLA_STORE_QUERY_JSON_MEMBERS_H_
#define FLOTILLA_STORE_QUERY_JSON_MEMBERS_H_

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

namespace flotilla::store {

class JsonMembers {
 public:
  // True: `text` is JSON in UTF-8. False: it may or may not be. A NUL must follow `text`.
  bool Scan(std::string_view text);
  // The JSON of the first member with this name in the last text, or "null". None: it is unknown.
  std::optional<std::string_view> Find(std::string_view name) const;

 private:
  static constexpr int kMaxDepth = 32;

  // Each takes the first byte of its subject, and returns the one behind it, or null.
  const char* SkipValue(const char* at, int depth);
  const char* SkipItems(const char* at, int depth);
  const char* SkipString(const char* at);

  const char* end_ = nullptr;
  // The text is an object, and no name in it has an escape.
  bool is_complete_ = false;
  bool has_escape_ = false;
  std::vector<std::pair<std::string_view, std::string_view>> members_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_QUERY_JSON_MEMBERS_H_
