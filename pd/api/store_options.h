// Store options that are set through PD, for all stores and at runtime. They are kept beside PD's
// own, with a prefix before the name that they have in a store's configuration.
//
// Pure.
#ifndef FLOTILLA_PD_API_STORE_OPTIONS_H_
#define FLOTILLA_PD_API_STORE_OPTIONS_H_

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "flotilla/steering.pb.h"
#include "pd/schedule/schedule_config.h"

namespace flotilla::pd {

inline constexpr std::string_view kStoreOptionPrefix = "store.";

inline bool IsStoreOption(std::string_view name) { return name.starts_with(kStoreOptionPrefix); }

// All that there are. Without a value where none of `set` is for it: each store's own holds.
std::vector<steering::v1::Option> DescribeStoreOptions(const OptionTexts& set);
// NotFound or InvalidArgument, with the option's name, for the first of `set` that no store takes.
absl::Status CheckStoreOptions(const OptionTexts& set);
// The form in which `text` is stored for an option of PD or of stores. A duration is written as
// FormatDuration does, because servers of the previous release parse it too, with fewer spellings.
std::string StoredOptionText(std::string_view name, const std::string& text);
// As stores know them.
std::map<std::string, std::string> StoreOptionsIn(const OptionTexts& set);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_STORE_OPTIONS_H_
