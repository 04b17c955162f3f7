#include "store/config/live_options.h"

#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"

namespace flotilla::store {
namespace {

std::map<std::string, std::string> TextsOf(config::LiveStoreOptions live) {
  config::OptionSet options("flotilla-store", "");
  config::AddLiveStoreOptions(options, live);
  std::map<std::string, std::string> texts;
  for (const config::Option& option : options.options()) {
    texts[option.name] = config::FormatValue(option.kind, option.get());
  }
  return texts;
}

}  // namespace

void LiveOptions::Reload(const config::LiveStoreOptions& own, std::vector<std::string>& changed) {
  MutexLock lock(mutex_);
  own_ = own;
  const std::map<std::string, std::string> values = TextsOf(own);
  const auto take = [&](const std::string& name) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const auto it = values.find(name);
    if (it == values.end()) return false;
    if (const auto set = texts_.find(name); set != texts_.end()) {
      LOG_INFO(
          "option {} is {} in the configuration, but {} was set through PD and stays in effect "
          "until it is reset",
          name, it->second, set->second);
    }
    return true;
  };
  std::erase_if(changed, take);
  Update();
}

void LiveOptions::Apply(const std::map<std::string, std::string>& texts) {
  MutexLock lock(mutex_);
  if (texts == texts_) return;
  texts_ = texts;
  Update();
}

absl::Status LiveOptions::SetOwn(const std::map<std::string, std::string>& texts) {
  MutexLock lock(mutex_);
  config::LiveStoreOptions own = own_;
  config::OptionSet options("flotilla-store", "");
  config::AddLiveStoreOptions(options, own);
  for (const auto& [name, text] : texts) {
    const absl::Status status = config::SetText(options, name, text);
    if (absl::IsNotFound(status)) {
      return absl::InvalidArgumentError(absl::StrCat(
          name, " is no option that a store can change while it runs; see `flotilla config get`"));
    }
    RETURN_IF_ERROR(status);
    if (!texts_.contains(name)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat(name, " is set for all stores; change it with `flotilla config set`"));
  }
  RETURN_IF_ERROR(options.Check());
  own_ = own;
  Update();
  return absl::OkStatus();
}

void LiveOptions::Update() {
  config::LiveStoreOptions live = own_;
  config::OptionSet options("flotilla-store", "");
  config::AddLiveStoreOptions(options, live);
  for (const auto& [name, text] : texts_) {
    const absl::Status status = config::SetText(options, name, text);
    if (!status.ok()) LOG_WARN("ignored an option that was set through PD: {}", status.ToString());
  }
  const std::map<std::string, std::string> before = TextsOf(present_);
  for (const auto& [name, value] : TextsOf(live)) {
    if (before.at(name) != value)
      LOG_INFO("option {} changed from {} to {}", name, before.at(name), value);
  }
  for (const Watcher& watcher : watchers_) watcher(present_, live);
  present_ = live;
}

std::string LiveOptions::ToJson(std::string_view at_start) const {
  MutexLock lock(mutex_);
  config::LiveStoreOptions live = present_;
  config::OptionSet options("flotilla-store", "");
  config::AddLiveStoreOptions(options, live);
  const auto parse = [](std::string_view text) {
    return nlohmann::ordered_json::parse(text, nullptr, /*allow_exceptions=*/false);
  };
  nlohmann::ordered_json json = parse(at_start);
  json.merge_patch(parse(options.ToJson()));
  json["in-use"] = TextsOf(live);
  return json.dump();
}

}  // namespace flotilla::store
