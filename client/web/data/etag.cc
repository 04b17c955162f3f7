#include "client/web/data/etag.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "common/base/status_macros.h"

namespace flotilla::web::data {
namespace {

constexpr std::string_view kTagSeparators = " \t,";

bool Matches(const TagList& list, const std::string* value, bool takes_weak) {
  if (value == nullptr) return false;
  if (list.is_any) return true;
  const std::string current = ETagOf(*value);
  return std::any_of(list.tags.begin(), list.tags.end(), [&](const TagList::Tag& tag) {
    return tag.text == current && (takes_weak || !tag.is_weak);
  });
}

// Several headers of one name are one list.
absl::StatusOr<std::optional<TagList>> TagListOf(const http::Message& request,
                                                 std::string_view lower_case,
                                                 std::string_view header) {
  std::optional<std::string> joined;
  for (const auto& [name, value] : request.headers) {
    if (name == lower_case) joined.emplace(joined ? *joined + ',' + value : value);
  }
  if (!joined) return std::nullopt;
  ASSIGN_OR_RETURN(TagList list, ParseTagList(header, *joined));
  return std::optional(std::move(list));
}

}  // namespace

std::string ETagOf(std::string_view value) {
  return fmt::format("{:016x}{:016x}", Xxh3(value, 1), Xxh3(value, 2));
}

bool TagList::HasWeakTag() const {
  return std::any_of(tags.begin(), tags.end(), [](const Tag& tag) { return tag.is_weak; });
}

void TagList::MakeStrong() {
  for (Tag& tag : tags) tag.is_weak = false;
}

absl::StatusOr<TagList> ParseTagList(std::string_view header, std::string_view text) {
  const auto malformed = [header] {
    return absl::InvalidArgumentError(
        fmt::format(R"({} must be * or a list of ETags, such as "1f", "2e")", header));
  };
  text = Trimmed(text, kTagSeparators);
  if (text == "*") return TagList{.is_any = true};
  if (text.empty()) return malformed();
  TagList list;
  while (!text.empty()) {
    const bool is_weak = text.starts_with("W/");
    if (is_weak) text.remove_prefix(2);
    const bool is_quoted = text.starts_with('"');
    if (is_quoted) text.remove_prefix(1);
    const std::string_view tag = text.substr(0, text.find_first_of(is_quoted ? "\"" : " \t,\"*"));
    text.remove_prefix(tag.size());
    if (is_quoted ? text.empty() : tag.empty()) return malformed();
    if (is_quoted) text.remove_prefix(1);
    if (!text.empty() && kTagSeparators.find(text.front()) == text.npos) return malformed();
    list.tags.push_back({std::string(tag), is_weak});
    text = Trimmed(text, kTagSeparators);
  }
  return list;
}

Preconditions::Result Preconditions::Evaluate(const std::string* value) const {
  if (if_match && !Matches(*if_match, value, /*takes_weak=*/false)) return Result::kIfMatchFails;
  if (if_none_match && Matches(*if_none_match, value, /*takes_weak=*/true)) {
    return Result::kIfNoneMatchFails;
  }
  return Result::kHold;
}

absl::StatusOr<Preconditions> PreconditionsOf(const http::Message& request) {
  Preconditions preconditions;
  ASSIGN_OR_RETURN(preconditions.if_match, TagListOf(request, "if-match", "If-Match"));
  ASSIGN_OR_RETURN(preconditions.if_none_match,
                   TagListOf(request, "if-none-match", "If-None-Match"));
  const bool has_proxy =
      request.Header("x-forwarded-for") || request.Header("forwarded") || request.Header("via");
  if (has_proxy && preconditions.if_match) preconditions.if_match->MakeStrong();
  return preconditions;
}

}  // namespace flotilla::web::data
