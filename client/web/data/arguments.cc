#include "client/web/data/arguments.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <utility>

#include "client/toolkit/record_reader.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/config/value.h"
#include "flotilla/client/prefix_range.h"

namespace flotilla::web::data {
namespace {

constexpr uint64_t kMaxPageRecords = 10'000;

absl::Status WrongParameter(std::string_view name, std::string_view text, std::string_view wanted) {
  return absl::InvalidArgumentError(
      fmt::format("{} is '{}', but must be {}", name, Excerpt(text), wanted));
}

std::optional<uint64_t> WholeNumberOf(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

// Capitalized as Python's libraries send them.
absl::StatusOr<bool> ParseFlag(std::string_view name, std::string_view text) {
  if (text.empty() || text == "true" || text == "True" || text == "1") return true;
  if (text == "false" || text == "False" || text == "0") return false;
  return WrongParameter(name, text, "true or false");
}

absl::StatusOr<uint64_t> ParseTtl(std::string_view text) {
  const absl::StatusOr<double> seconds = config::ParseSeconds(text);
  if (seconds.ok() && *seconds == std::floor(*seconds) &&
      *seconds <= static_cast<double>(toolkit::kMaxRecordTtlSeconds)) {
    return static_cast<uint64_t>(*seconds);
  }
  return WrongParameter("ttl", text,
                        fmt::format("whole seconds from 0 (none) to {}, or a time such as 10m",
                                    toolkit::kMaxRecordTtlSeconds));
}

absl::Status TakeParameter(std::string_view name, const std::string& text, Arguments& arguments) {
  if (name == "hex") {
    ASSIGN_OR_RETURN(const bool is_hex, ParseFlag(name, text));
    if (is_hex) arguments.form = toolkit::ByteForm::kHex;
  } else if (name == "ttl") {
    ASSIGN_OR_RETURN(arguments.ttl_seconds, ParseTtl(text));
  } else if (name == "format") {
    if (text != "json" && text != "bytes") return WrongParameter(name, text, "bytes or json");
    arguments.as_json = text == "json";
  } else if (name == "limit") {
    arguments.limit = WholeNumberOf(text).value_or(0);
    if (arguments.limit == 0 || arguments.limit > kMaxPageRecords) {
      return WrongParameter(name, text,
                            fmt::format("a whole number from 1 to {}", kMaxPageRecords));
    }
  } else if (name == "reverse") {
    ASSIGN_OR_RETURN(arguments.reverse, ParseFlag(name, text));
  } else if (name == "keys_only") {
    ASSIGN_OR_RETURN(arguments.keys_only, ParseFlag(name, text));
  } else if (name == "cursor") {
    arguments.cursor = text;
  } else if (name == "revisions") {
    ASSIGN_OR_RETURN(arguments.revisions, ParseFlag(name, text));
  } else if (name == "after") {
    ASSIGN_OR_RETURN(arguments.after, ParseRevision(name, text));
  } else if (name == "contents") {
    ASSIGN_OR_RETURN(arguments.contents, ParseFlag(name, text));
  } else if (name == "old_values") {
    ASSIGN_OR_RETURN(arguments.old_values, ParseFlag(name, text));
  } else if (name == "order") {
    if (text != "commit" && text != "key") return WrongParameter(name, text, "commit or key");
    arguments.by_commit = text == "commit";
  }
  return absl::OkStatus();
}

absl::StatusOr<std::optional<client::Range>> RangeOf(const http::Parameters& query,
                                                     toolkit::ByteForm form) {
  std::string prefix;
  client::Range range;
  bool is_given = false;
  for (const auto& [name, text] : query) {
    if (name != "prefix" && name != "start" && name != "end") continue;
    absl::StatusOr<std::string> bytes = toolkit::FromField(text, form);
    if (!bytes.ok()) return InvalidAt(name, bytes.status());
    // One more than a key, for the bound that follows a key.
    if (bytes->size() > client::kMaxKeyBytes + 1) {
      return absl::InvalidArgumentError(fmt::format("{} is {} bytes, the limit is {}", name,
                                                    bytes->size(), client::kMaxKeyBytes + 1));
    }
    (name == "prefix" ? prefix : name == "start" ? range.start : range.end) = *std::move(bytes);
    is_given = true;
  }
  if (!is_given) return std::nullopt;
  ASSIGN_OR_RETURN(range, JoinBounds(std::move(prefix), std::move(range)));
  return std::optional(std::move(range));
}

}  // namespace

absl::StatusOr<uint64_t> ParseRevision(std::string_view name, std::string_view text) {
  const uint64_t revision = WholeNumberOf(text).value_or(0);
  if (revision != 0) return revision;
  return WrongParameter(name, text, "the digits of a revision");
}

absl::StatusOr<client::Range> JoinBounds(std::string prefix, client::Range range) {
  if (!range.end.empty() && range.start > range.end) {
    return absl::InvalidArgumentError(
        "start is greater than end; it is the lower bound, also with reverse");
  }
  const client::PrefixRange prefixed(std::move(prefix));
  range.start = std::max(range.start, prefixed.start);
  if (range.end.empty() || (!prefixed.end.empty() && prefixed.end < range.end)) {
    range.end = prefixed.end;
  }
  if (!range.end.empty()) range.start = std::min(range.start, range.end);
  return range;
}

absl::Status KeyRules::CheckKey(std::string_view key) const {
  if (key.empty()) return absl::InvalidArgumentError("the key is empty");
  if (key.size() <= max_bytes) return absl::OkStatus();
  return absl::InvalidArgumentError(
      fmt::format("the key is {} bytes, the limit is {}", key.size(), max_bytes));
}

absl::Status KeyRules::CheckPair(const client::TimedPair& pair) const {
  if (space == Space::kRaw || pair.ttl_seconds == 0) return CheckKey(pair.key);
  return absl::InvalidArgumentError("transactional keys have no TTL; only raw keys expire");
}

absl::StatusOr<Arguments> ParseArguments(const http::Parameters& query,
                                         std::initializer_list<std::string_view> known) {
  Arguments arguments;
  for (auto it = query.begin(); it != query.end(); ++it) {
    const std::string& name = it->first;
    if (name != "keyspace" && std::find(known.begin(), known.end(), name) == known.end()) {
      return absl::InvalidArgumentError(
          fmt::format("unknown parameter '{}'; this request takes: keyspace{}{}", Excerpt(name),
                      known.size() == 0 ? "" : ", ", fmt::join(known, ", ")));
    }
    if (std::any_of(query.begin(), it, [&](const auto& other) { return other.first == name; })) {
      return absl::InvalidArgumentError(fmt::format("the parameter {} is given twice", name));
    }
    RETURN_IF_ERROR(TakeParameter(name, it->second, arguments));
  }
  ASSIGN_OR_RETURN(arguments.range, RangeOf(query, arguments.form));
  return arguments;
}

std::string Excerpt(std::string_view text) {
  constexpr size_t kShown = 64;
  return toolkit::ToField(text.substr(0, kShown), toolkit::ByteForm::kEscaped) +
         (text.size() > kShown ? "..." : "");
}

absl::Status InvalidAt(std::string_view place, const absl::Status& status) {
  return absl::InvalidArgumentError(fmt::format("{}: {}", place, FromAbsl(status.message())));
}

}  // namespace flotilla::web::data
