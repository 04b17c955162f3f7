#include "client/web/token_watcher.h"

#include <chrono>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/log.h"

namespace flotilla::web {
namespace {

constexpr env::Duration kTokenReadInterval = std::chrono::milliseconds(250);

}  // namespace

TokenWatcher::TokenWatcher(std::string path, metrics::Registry* metrics, OnRead on_read)
    : path_(std::move(path)),
      on_read_(std::move(on_read)),
      count_(metrics->AddGauge("flotilla_web_tokens", "Login tokens in effect")),
      is_valid_(metrics->AddGauge("flotilla_web_token_file_valid",
                                  "1 if the token file is valid, 0 if older tokens are in effect")),
      scheduler_(&clock_) {}

absl::Status TokenWatcher::Start() {
  last_read_ = ReadTokens(path_);
  if (!last_read_.ok()) return last_read_.status();
  Apply(last_read_);
  scheduler_.Add(this);
  scheduler_.Start();
  return absl::OkStatus();
}

std::shared_ptr<const Tokens> TokenWatcher::Current() const {
  MutexLock lock(mutex_);
  return tokens_;
}

bool TokenWatcher::RunOnce() {
  if (clock_.Now() < next_read_) return false;
  next_read_ = clock_.Now() + kTokenReadInterval;
  absl::StatusOr<Tokens> read = ReadTokens(path_);
  // An editor that writes in place leaves an empty or partial file for a moment, so a change counts
  // only if two reads in a row agree.
  if (read == last_read_ && read != applied_) Apply(read);
  last_read_ = std::move(read);
  on_read_(*Current());
  return false;
}

void TokenWatcher::Apply(absl::StatusOr<Tokens> tokens) {
  applied_ = tokens;
  is_valid_.Set(tokens.ok() ? 1 : 0);
  if (!tokens.ok()) {
    LOG_ERROR("web: the previous tokens stay in effect until the token file is repaired: {}",
              FromAbsl(tokens.status().message()));
    return;
  }
  if (tokens->empty()) {
    LOG_WARN("web: {} has no tokens, so no client can log in: see flotilla web token create",
             path_);
  } else {
    LOG_INFO("web: tokens loaded from {}: {}", path_, tokens->size());
  }
  count_.Set(static_cast<double>(tokens->size()));
  MutexLock lock(mutex_);
  tokens_ = std::make_shared<const Tokens>(*std::move(tokens));
}

}  // namespace flotilla::web
