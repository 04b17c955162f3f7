#include "common/auth/directory.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/base/usage.h"
#include "common/errors/errors.h"

namespace flotilla::auth {
namespace {

// Further callers are counted together.
constexpr size_t kMaxRefusedCallers = 1000;
// For an issuer whose clock is ahead.
constexpr int64_t kClockSkewSeconds = 60;
// The mode and the id of a keyspace.
constexpr size_t kKeyspaceBytes = 4;

metrics::Counter& RefusalCounter(metrics::Registry* metrics, const char* outcome) {
  return metrics->AddCounter("flotilla_auth_refusals_total",
                             "Requests that the grants of their user do not allow",
                             {{"outcome", outcome}});
}

std::string Quoted(std::string_view key) {
  constexpr size_t kShownBytes = 64;
  return absl::StrCat("\"", absl::CHexEscape(ToAbsl(key.substr(0, kShownBytes))),
                      key.size() > kShownBytes ? "...\"" : "\"");
}

// " of keyspace orders"; empty if the key belongs to none.
std::string KeyspaceText(const v1::State& state, std::string_view key) {
  const v1::KeyFormat format = state.head().key_format();
  if (format == v1::FORMAT_V1 || format == v1::FORMAT_V1_TRANSACTIONAL ||
      key.size() < kKeyspaceBytes || (key[0] != 'r' && key[0] != 'x')) {
    return "";
  }
  uint32_t id = 0;
  for (const char byte : key.substr(1, kKeyspaceBytes - 1))
    id = id << 8 | static_cast<uint8_t>(byte);
  const auto name = state.keyspace_names().find(id);
  return absl::StrCat(" of keyspace ",
                      name == state.keyspace_names().end() ? absl::StrCat(id) : name->second);
}

// Certificates may hold any bytes, and the audit log only text.
std::string Printable(std::string_view bytes) {
  constexpr size_t kMaxBytes = 500;
  std::string text(bytes.substr(0, kMaxBytes));
  std::ranges::replace_if(
      text, [](char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

}  // namespace

struct Directory::Table {
  const v1::Principal* Find(const std::string& name, bool is_group) const {
    const auto found = principals.find(name);
    return found != principals.end() && found->second->is_group() == is_group ? found->second
                                                                              : nullptr;
  }
  // Gives `caller` what the user and its groups have, and further `groups`. `user` may be null.
  void Entitle(Caller& caller, const v1::Principal* user,
               std::vector<std::string> groups = {}) const {
    std::vector<const v1::Grant*> grants;
    const auto add = [&](const v1::Principal& holder) {
      for (const v1::Grant& grant : holder.grants()) grants.push_back(&grant);
      caller.role = std::max(caller.role, RoleOf(holder));
    };
    if (user != nullptr) {
      add(*user);
      groups.insert(groups.end(), user->groups().begin(), user->groups().end());
    }
    for (std::string& name : groups) {
      const v1::Principal* const group = Find(name, /*is_group=*/true);
      if (group == nullptr) continue;
      add(*group);
      caller.groups.push_back(std::move(name));
    }
    if (caller.role != Role::kAdmin)
      caller.rights.emplace(grants, state.head().key_format(), caller.role);
  }

  v1::State state;
  absl::flat_hash_map<std::string, const v1::Principal*> principals;
  absl::flat_hash_set<std::string> revoked;
  absl::flat_hash_set<std::string> deleted_users;
  // By their digests.
  absl::flat_hash_map<std::string, Claims> tokens;
};

v1::Settings SettingsOf(const v1::Head& head) {
  v1::Settings settings;
  settings.set_mode(v1::Settings::OPEN);
  settings.set_barrier_life_seconds(kDefaultBarrierLifeSeconds);
  settings.MergeFrom(head.settings());
  return settings;
}

Directory::Directory(const env::Clock* clock, metrics::Registry* metrics, JwtReader read_jwt)
    : clock_(clock),
      read_jwt_(read_jwt),
      refused_(RefusalCounter(metrics, "refused")),
      logged_(RefusalCounter(metrics, "logged")),
      table_(std::make_shared<Table>()) {}

void Directory::Set(v1::State state) {
  const auto table = std::make_shared<Table>();
  table->state = std::move(state);
  for (const v1::Principal& principal : table->state.principals()) {
    table->principals[principal.name()] = &principal;
    for (const v1::Certificate& token : principal.tokens()) {
      table->tokens[token.serial()] = {.user = principal.name(), .expires_at = token.expires_at()};
    }
  }
  for (const v1::Certificate& revoked : table->state.revoked()) {
    table->revoked.insert(revoked.serial());
  }
  const auto& deleted = table->state.head().deleted_users();
  table->deleted_users.insert(deleted.begin(), deleted.end());
  MutexLock lock(mutex_);
  table_ = table;
  std::erase_if(noted_, [&table](const auto& one) {
    return table->Find(one.first, /*is_group=*/false) == nullptr ||
           table->revoked.contains(one.second.serial());
  });
  version_.store(table->state.head().version(), std::memory_order_release);
}

std::shared_ptr<const Directory::Table> Directory::table() const {
  MutexLock lock(mutex_);
  return table_;
}

std::shared_ptr<const v1::State> Directory::state() const {
  const std::shared_ptr<const Table> current = table();
  return {current, &current->state};
}

void Directory::Describe(Caller& caller) const {
  const std::shared_ptr<const Table> current = table();
  const Credentials& credentials = caller.credentials;
  caller.directory = this;
  caller.version = current->state.head().version();
  caller.is_revoked = current->revoked.contains(credentials.serial);
  if (credentials.roles.Meets(tls::Role::kAdmin | tls::Role::kStore | tls::Role::kPd)) return;
  const v1::Principal* user = nullptr;
  for (const std::string& name : credentials.names) {
    user = current->Find(name, /*is_group=*/false);
    if (user != nullptr) break;
    if (!current->deleted_users.contains(name)) continue;
    caller.name = name;
    caller.is_deleted = true;
    current->Entitle(caller, nullptr);
    return;
  }
  const bool is_client = credentials.roles.Meets(tls::Role::kClient);
  const v1::Settings::Mode mode = current->state.head().settings().mode();
  if (user == nullptr && (!is_client || mode == v1::Settings::OPEN)) return;
  if (user != nullptr) caller.name = user->name();
  current->Entitle(caller, user);
  caller.only_logs = is_client && mode == v1::Settings::LOG;
}

absl::StatusOr<CallerPtr> Directory::Authenticate(std::string_view token) const {
  auto caller = std::make_shared<Caller>();
  caller->name = "(unknown token)";
  absl::Status status = DescribeHolder(token, *caller);
  if (status.ok()) return caller;
  if (!absl::IsUnavailable(status)) NoteRefusal(caller->name, status);
  return status;
}

absl::StatusOr<CallerPtr> Directory::HolderOf(std::string_view token) const {
  auto caller = std::make_shared<Caller>();
  RETURN_IF_ERROR(DescribeHolder(token, *caller));
  return caller;
}

absl::Status Directory::DescribeHolder(std::string_view token, Caller& caller) const {
  const std::shared_ptr<const Table> current = table();
  const std::string digest = DigestOf(token);
  const std::string what = "the token " + digest.substr(0, kTokenIdDigits);
  absl::StatusOr<Claims> claims = absl::PermissionDeniedError(what + " is not known");
  if (const auto own = current->tokens.find(digest); own != current->tokens.end()) {
    claims = own->second;
  } else if (IsJwt(token) && read_jwt_ != nullptr) {
    claims = read_jwt_(token, current->state.head());
  }
  if (claims.ok()) caller.name = claims->user;
  if (current->revoked.contains(digest)) return absl::PermissionDeniedError(what + " was revoked");
  if (absl::IsUnavailable(claims.status())) return OnUnknownKey(claims.status());
  if (!claims.ok()) return claims.status();
  const int64_t now = clock_->WallMillis() / 1000;
  if (claims->expires_at != 0 && now >= claims->expires_at) {
    return errors::kTokenExpired.Status(what, " expired ", now - claims->expires_at, " s ago");
  }
  if (now + kClockSkewSeconds < claims->not_before) {
    return absl::PermissionDeniedError(what + " is not valid yet");
  }
  const v1::Principal* const user = current->Find(claims->user, /*is_group=*/false);
  const auto exists = [&](const std::string& group) { return current->Find(group, true); };
  if (user == nullptr && std::ranges::none_of(claims->groups, exists)) {
    return absl::PermissionDeniedError(absl::StrCat(what,
                                                    " is valid, but there is neither the user ",
                                                    Printable(claims->user), " nor a group of it"));
  }
  caller.credentials = {{claims->user}, digest, tls::Role::kAnybody, claims->expires_at};
  current->Entitle(caller, user, claims->groups);
  caller.directory = this;
  caller.version = current->state.head().version();
  return absl::OkStatus();
}

absl::Status Directory::OnUnknownKey(const absl::Status& unknown) const {
  constexpr size_t kMaxKeys = 100;
  constexpr env::Duration kFetchTime = std::chrono::seconds(5);
  constexpr env::Duration kMemory = std::chrono::minutes(1);
  const env::Instant now = clock_->Now();
  const std::string key(unknown.message());
  MutexLock lock(mutex_);
  std::erase_if(unknown_keys_, [&](const auto& one) { return now >= one.second + kMemory; });
  if (unknown_keys_.size() < kMaxKeys) unknown_keys_.try_emplace(key, now);
  const auto met = unknown_keys_.find(key);
  // Made-up keys may have filled the table, and must not keep a real one from being fetched.
  if (met == unknown_keys_.end()) wants_keys_ = true;
  if (met == unknown_keys_.end() || now >= met->second + kFetchTime) {
    return absl::PermissionDeniedError(key + "; `flotilla status` shows if PD cannot fetch them");
  }
  wants_keys_ = true;
  return unknown;
}

void Directory::NoteCertificate(const Caller& caller, int64_t expires_at) const {
  MutexLock lock(mutex_);
  if (caller.is_revoked || table_->Find(caller.name, /*is_group=*/false) == nullptr) return;
  v1::Certificate& last = noted_[caller.name];
  if (expires_at <= last.expires_at()) return;
  last.set_serial(caller.credentials.serial);
  last.set_expires_at(expires_at);
}

std::vector<v1::Principal> Directory::LastCertificates() const {
  const std::shared_ptr<const Table> current = table();
  std::map<std::string, v1::Certificate> noted;
  {
    MutexLock lock(mutex_);
    noted = noted_;
  }
  std::vector<v1::Principal> users;
  for (const v1::Principal& user : current->state.principals()) {
    v1::Certificate& last = noted[user.name()];
    for (const v1::Certificate& one : user.certificates()) {
      if (one.expires_at() > last.expires_at() && !current->revoked.contains(one.serial()))
        last = one;
    }
    if (last.expires_at() == 0) continue;
    users.emplace_back().set_name(user.name());
    *users.back().add_certificates() = last;
  }
  return users;
}

Directory::Refusals& Directory::RefusalsOf(const std::string& name) const {
  const bool has_room = refusals_.size() < kMaxRefusedCallers || refusals_.contains(name);
  return refusals_[has_room ? name : kOtherNames];
}

void Directory::NoteRefusal(const std::string& name, const absl::Status& refusal,
                            bool is_only_logged) const {
  MutexLock lock(mutex_);
  Refusals& refusals = RefusalsOf(name);
  ++refusals.count;
  refusals.last = refusal;
  refusals.is_only_logged = is_only_logged;
}

std::vector<audit::v1::Entry> Directory::TakeRefusals() const {
  std::vector<audit::v1::Entry> entries;
  const env::Instant now = clock_->Now();
  MutexLock lock(mutex_);
  std::erase_if(refusals_, [now](const auto& one) {
    return one.second.count == 0 && now >= one.second.next_entry;
  });
  for (auto& [name, refusals] : refusals_) {
    if (now < refusals.next_entry) continue;
    refusals.next_entry = now + env::LogWindow::kLength;
    const uint64_t count = std::exchange(refusals.count, 0);
    audit::v1::Entry& entry = entries.emplace_back();
    entry.set_trail(audit::v1::EVENTS);
    entry.set_who(name.empty() ? "(no certificate)" : Printable(name));
    entry.set_action(refusals.is_only_logged ? "would refuse" : "refuse");
    entry.set_subject(absl::StrCat(count, count == 1 ? " request" : " requests"));
    audit::v1::Change& last = *entry.add_changes();
    last.set_name("last");
    last.set_after(Printable(FromAbsl(refusals.last.message())));
  }
  return entries;
}

void Directory::OnRefused(const Caller& caller, const absl::Status& refusal) const {
  (caller.only_logs ? logged_ : refused_).Increment();
  NoteRefusal(caller.name, refusal, caller.only_logs);
  std::optional<size_t> count;
  {
    MutexLock lock(mutex_);
    count = RefusalsOf(caller.name).window.OnEvent(clock_->Now());
  }
  if (!count.has_value()) return;
  LOG_WARN("{} a request: {} ({} since the last such line)",
           caller.only_logs ? "would refuse" : "refused", FromAbsl(refusal.message()), *count);
}

std::string Directory::DescribeKey(std::string_view key) const {
  const std::string keyspace = KeyspaceText(*state(), key);
  return Quoted(key.substr(keyspace.empty() ? 0 : kKeyspaceBytes)) + keyspace;
}

std::string Directory::DescribeRange(std::string_view start, std::string_view end) const {
  const std::string keyspace = KeyspaceText(*state(), start);
  if (!keyspace.empty()) {
    const std::string_view prefix = start.substr(0, kKeyspaceBytes);
    // Clients write the end of a keyspace as the prefix of the next one.
    if (end.starts_with(prefix) || (end.size() == kKeyspaceBytes && end > prefix)) {
      start.remove_prefix(kKeyspaceBytes);
      end.remove_prefix(kKeyspaceBytes);
      if (start.empty() && end.empty()) return "all keys" + keyspace;
      return absl::StrCat("the keys from ", Quoted(start), " up to ",
                          end.empty() ? "the end" : Quoted(end), keyspace);
    }
  }
  return absl::StrCat("the keys from ", DescribeKey(start), " up to ",
                      end.empty() ? "the end" : DescribeKey(end));
}

}  // namespace flotilla::auth
