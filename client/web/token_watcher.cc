#include "client/web/token_watcher.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <map>
#include <system_error>
#include <utility>

#include "absl/strings/str_split.h"
#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"

namespace flotilla::web {
namespace {

constexpr env::Duration kTokenReadInterval = std::chrono::milliseconds(250);

void Restrict(Token& token, const Token& other) {
  token.role = std::min(token.role, other.role);
  if (other.expires_at != 0 && (token.expires_at == 0 || other.expires_at < token.expires_at)) {
    token.expires_at = other.expires_at;
  }
}

// Returns the `tokens` that still have a valid line in the invalid file `text`, each with its
// lowest role and first expiry. So a typo in one line does not undo a revocation or a demotion in
// another.
Tokens StillListed(const Tokens& tokens, const std::string& text) {
  std::map<std::string, Token> listed;
  for (const absl::string_view line : absl::StrSplit(text, absl::ByAnyChar("\r\n"))) {
    for (const Token& token : ParseTokens(FromAbsl(line)).value_or(Tokens())) {
      Restrict(listed.try_emplace(token.digest, token).first->second, token);
    }
  }
  Tokens kept;
  for (const Token& token : tokens) {
    const auto found = listed.find(token.digest);
    if (found == listed.end()) continue;
    Restrict(kept.emplace_back(token), found->second);
  }
  return kept;
}

}  // namespace

TokenWatcher::TokenWatcher(std::string path, metrics::Registry* metrics, OnRead on_read)
    : path_(std::move(path)),
      on_read_(std::move(on_read)),
      count_(metrics->AddGauge("flotilla_web_tokens", "Login tokens in effect")),
      is_valid_(
          metrics->AddGauge("flotilla_web_token_file_valid",
                            "1 if the token file is valid, 0 if it is invalid or unreadable")),
      scheduler_(&clock_) {}

absl::Status TokenWatcher::Start() {
  // The second read would find it empty, or block.
  if (std::error_code unused; std::filesystem::is_fifo(path_, unused)) {
    return absl::InvalidArgumentError(
        path_ + " is a pipe: the tokens must be in a file, because it is read repeatedly");
  }
  last_read_ = ReadTextFile(path_, kMaxTokenFileBytes);
  RETURN_IF_ERROR(Apply(last_read_));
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
  absl::StatusOr<std::string> read = ReadTextFile(path_, kMaxTokenFileBytes);
  // An editor that writes in place leaves an empty or partial file for a moment, so a change counts
  // only if two reads in a row agree.
  if (read == last_read_ && read != applied_) {
    if (const absl::Status status = Apply(read); !status.ok()) {
      if (read.ok()) SetTokens(StillListed(*Current(), *read));
      LOG_ERROR("web: {} of the previous tokens stay in effect until the file is repaired: {}",
                Current()->size(), FromAbsl(status.message()));
    }
  }
  last_read_ = std::move(read);
  on_read_(*Current());
  return false;
}

absl::Status TokenWatcher::Apply(const absl::StatusOr<std::string>& text) {
  applied_ = text;
  absl::StatusOr<Tokens> tokens = text.ok() ? ParseTokens(*text) : text.status();
  is_valid_.Set(tokens.ok() ? 1 : 0);
  if (!text.ok()) return text.status();
  if (!tokens.ok()) {
    return absl::InvalidArgumentError(path_ + ": " + std::string(tokens.status().message()));
  }
  if (tokens->empty()) {
    LOG_WARN("web: {} has no tokens, so no client can log in: see flotilla web token create",
             path_);
  } else {
    LOG_INFO("web: tokens loaded from {}: {}", path_, tokens->size());
  }
  SetTokens(*std::move(tokens));
  return absl::OkStatus();
}

void TokenWatcher::SetTokens(Tokens tokens) {
  count_.Set(static_cast<double>(tokens.size()));
  MutexLock lock(mutex_);
  tokens_ = std::make_shared<const Tokens>(std::move(tokens));
}

}  // namespace flotilla::web
