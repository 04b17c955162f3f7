// The options of this store that may change while it runs: its own configuration, and over that
// what is set through PD for all stores.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_LIVE_OPTIONS_H_
#define FLOTILLA_STORE_LIVE_OPTIONS_H_

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/config/live_store_options.h"

namespace flotilla::store {

class LiveOptions {
 public:
  // Applies new values to the store. Called with one change at a time.
  using OnChange = std::function<void(const config::LiveStoreOptions& before,
                                      const config::LiveStoreOptions& now)>;

  LiveOptions(const config::LiveStoreOptions& own, OnChange on_change)
      : listeners_{std::move(on_change)}, own_(own), present_(own) {}
  // It is called for later changes.
  void AddListener(OnChange on_change);

  // The store's own configuration has changed. An option that is set through PD keeps that value
  // until it is reset there. Removes the names of these options from `changed`.
  void Reload(const config::LiveStoreOptions& own, std::vector<std::string>& changed);
  // What is set through PD, by name as in the configuration file. What a store of this version does
  // not know is logged and left out.
  void Apply(const std::map<std::string, std::string>& texts);
  // Changes the store's own values until its configuration is read again. It changes all or none.
  // FailedPrecondition: one of the options is set through PD, which takes precedence.
  absl::Status SetOwn(const std::map<std::string, std::string>& texts);
  // The options with which the store was started, as JSON, updated with the values in use. The
  // member `in-use` repeats those that can change, by their whole names.
  std::string ToJson(std::string_view at_start) const;

 private:
  void Update() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  std::vector<OnChange> listeners_ ABSL_GUARDED_BY(mutex_);
  config::LiveStoreOptions own_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, std::string> texts_ ABSL_GUARDED_BY(mutex_);
  config::LiveStoreOptions present_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_LIVE_OPTIONS_H_
