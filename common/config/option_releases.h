// Since which release PD knows an option of `flotilla config set`. An older PD that finds a later
// option among the stored ones applies none of them, and cannot remove it.
#ifndef FLOTILLA_COMMON_CONFIG_OPTION_RELEASES_H_
#define FLOTILLA_COMMON_CONFIG_OPTION_RELEASES_H_

#include <optional>
#include <string_view>
#include <utility>

#include "common/base/release.h"
#include "common/config/live_store_options.h"

namespace flotilla::config {

// None: every release knows it.
inline std::optional<Release> FirstReleaseWith(std::string_view option) {
  constexpr std::string_view kOfStores = "store.";
  if (option.starts_with(kOfStores)) {
    return FirstReleaseWithStoreOption(option.substr(kOfStores.size()));
  }
  // The first entry counts that the name begins with. A test in tests/pd counts the options.
  constexpr std::pair<std::string_view, Feature> kAdded[] = {
      {"gc.automatic", features::kGc},
      {"gc.retention", features::kGc},
      {"gc.", features::kGcYielding},
      {"schedule.own-store-", features::kOwnStoreLimits},
      {"schedule.manual-hold", features::kManualHold},
      {"schedule.store-partners", features::kStorePartners}};
  for (const auto& [prefix, feature] : kAdded) {
    if (option.starts_with(prefix)) return feature.release;
  }
  return std::nullopt;
}

}  // namespace flotilla::config

#endif  // FLOTILLA_COMMON_CONFIG_OPTION_RELEASES_H_
