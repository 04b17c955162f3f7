#include "pd/api/store_options.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/config/live_store_options.h"

namespace flotilla::pd {

std::vector<steering::v1::Option> DescribeStoreOptions(const OptionTexts& set) {
  config::LiveStoreOptions live;
  config::OptionSet known("flotilla-store", "");
  config::AddLiveStoreOptions(known, live);
  std::vector<steering::v1::Option> options;
  for (const config::Option& one : known.options()) {
    steering::v1::Option& option = options.emplace_back();
    option.set_name(absl::StrCat(ToAbsl(kStoreOptionPrefix), one.name));
    const auto it = set.find(option.name());
    if (it != set.end()) option.set_value(it->second);
    option.set_is_set(it != set.end());
    const std::string limits = one.LimitsText();
    option.set_description(absl::StrCat("On all stores; if unset, each uses its own value. ",
                                        one.description, limits.empty() ? "" : " ",
                                        limits.empty() ? "" : absl::StrCat("[", limits, "]")));
  }
  return options;
}

absl::Status CheckStoreOptions(const OptionTexts& set) {
  config::LiveStoreOptions live;
  config::OptionSet known("flotilla-store", "");
  config::AddLiveStoreOptions(known, live);
  for (const auto& [name, text] : StoreOptionsIn(set)) {
    RETURN_IF_ERROR(config::SetText(known, name, text));
  }
  return known.Check();
}

std::string StoredOptionText(std::string_view name, const std::string& text) {
  config::LiveStoreOptions live;
  ScheduleConfig schedule;
  config::OptionSet known("flotilla-pd", "");
  if (IsStoreOption(name)) {
    name.remove_prefix(kStoreOptionPrefix.size());
    config::AddLiveStoreOptions(known, live);
  } else {
    AddScheduleOptions(known, schedule);
  }
  const auto option = std::ranges::find(known.options(), name, &config::Option::name);
  if (option == known.options().end() || option->kind != config::Kind::kDuration) return text;
  const auto duration = config::ParseDuration(text);
  return duration.ok() ? config::FormatDuration(*duration) : text;
}

std::map<std::string, std::string> StoreOptionsIn(const OptionTexts& set) {
  std::map<std::string, std::string> options;
  for (const auto& [name, text] : set) {
    if (IsStoreOption(name)) options[name.substr(kStoreOptionPrefix.size())] = text;
  }
  return options;
}

}  // namespace flotilla::pd
