// The options of this store that may change while it runs: its own configuration, and over that
// what is set through PD for all stores.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_CONFIG_LIVE_OPTIONS_H_
#define FLOTILLA_STORE_CONFIG_LIVE_OPTIONS_H_

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/base/tunable.h"
#include "common/config/live_store_options.h"

namespace flotilla::store {

class LiveOptions {
 public:
  explicit LiveOptions(const config::LiveStoreOptions& own) : own_(own), present_(own) {}

  // `select` is a member of config::LiveStoreOptions, or a function of them. Returns its value, and
  // calls `on_change` with each later one. Watchers are called under a lock, in the order in which
  // they were added.
  template <typename Select, typename OnChange>
  auto Watch(Select select, OnChange on_change) {
    MutexLock lock(mutex_);
    watchers_.emplace_back([select, on_change](const auto& before, const auto& now) {
      const auto& value = std::invoke(select, now);
      if (value != std::invoke(select, before)) on_change(value);
    });
    return std::invoke(select, present_);
  }
  // Makes `setting` and its later copies follow the value of `select`.
  template <typename T, typename Select>
  void Bind(Select select, Tunable<T>& setting) {
    MutexLock lock(mutex_);
    setting = std::invoke(select, present_);
    watchers_.emplace_back([select, setting](const auto& /*before*/, const auto& now) mutable {
      setting.Set(std::invoke(select, now));
    });
  }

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
  using Watcher = std::function<void(const config::LiveStoreOptions& before,
                                     const config::LiveStoreOptions& now)>;

  void Update() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  std::vector<Watcher> watchers_ ABSL_GUARDED_BY(mutex_);
  config::LiveStoreOptions own_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, std::string> texts_ ABSL_GUARDED_BY(mutex_);
  config::LiveStoreOptions present_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONFIG_LIVE_OPTIONS_H_
