#include "common/auth/directory.h"

#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/log.h"

namespace flotilla::auth {
namespace {

// Further callers share one window.
constexpr size_t kMaxLogWindows = 1000;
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

}  // namespace

struct Directory::Table {
  const v1::Principal* Find(const std::string& name, bool is_group) const {
    const auto found = principals.find(name);
    return found != principals.end() && found->second->is_group() == is_group ? found->second
                                                                              : nullptr;
  }
  // With those of its groups. `user` may be null.
  Rights RightsOf(const v1::Principal* user) const {
    std::vector<const v1::Grant*> grants;
    if (user != nullptr) {
      for (const v1::Grant& grant : user->grants()) grants.push_back(&grant);
      for (const std::string& name : user->groups()) {
        const v1::Principal* const group = Find(name, /*is_group=*/true);
        if (group == nullptr) continue;
        for (const v1::Grant& grant : group->grants()) grants.push_back(&grant);
      }
    }
    return {grants, state.head().key_format()};
  }

  v1::State state;
  absl::flat_hash_map<std::string, const v1::Principal*> principals;
  absl::flat_hash_set<std::string> revoked;
};

v1::Settings SettingsOf(const v1::Head& head) {
  v1::Settings settings;
  settings.set_mode(v1::Settings::OPEN);
  settings.set_barrier_life_seconds(kDefaultBarrierLifeSeconds);
  settings.MergeFrom(head.settings());
  return settings;
}

Directory::Directory(const env::Clock* clock, metrics::Registry* metrics)
    : clock_(clock),
      refused_(RefusalCounter(metrics, "refused")),
      logged_(RefusalCounter(metrics, "logged")),
      table_(std::make_shared<Table>()) {}

void Directory::Set(v1::State state) {
  const auto table = std::make_shared<Table>();
  table->state = std::move(state);
  for (const v1::Principal& principal : table->state.principals()) {
    table->principals[principal.name()] = &principal;
  }
  for (const v1::Certificate& revoked : table->state.revoked()) {
    table->revoked.insert(revoked.serial());
  }
  MutexLock lock(mutex_);
  table_ = table;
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
    if (user == nullptr) user = current->Find(name, /*is_group=*/false);
  }
  const bool is_client = credentials.roles.Meets(tls::Role::kClient);
  const v1::Settings::Mode mode = current->state.head().settings().mode();
  if (user == nullptr && (!is_client || mode == v1::Settings::OPEN)) return;
  if (user != nullptr) caller.name = user->name();
  caller.rights = current->RightsOf(user);
  caller.only_logs = is_client && mode == v1::Settings::LOG;
}

void Directory::OnRefused(const Caller& caller, const absl::Status& refusal) const {
  (caller.only_logs ? logged_ : refused_).Increment();
  std::optional<size_t> count;
  {
    MutexLock lock(mutex_);
    const bool has_window = windows_.size() < kMaxLogWindows || windows_.contains(caller.name);
    count = windows_[has_window ? caller.name : ""].OnEvent(clock_->Now());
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
