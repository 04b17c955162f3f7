#include "store/tenant/accounts.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace flotilla::store {
namespace {

// Beyond it they are asked for again, which drops those of deleted keyspaces.
constexpr size_t kMaxKeyspaceNames = 100'000;

// Roughly the microseconds of CPU that the requests cost (docs/operating/benchmarks.md). Only the
// proportions matter, because they divide the measured time.
double WorkOf(const usage::v1::Use& use, uint64_t writes, uint64_t range_nanos) {
  return 3.0 * static_cast<double>(use.requests()) + 10.0 * static_cast<double>(writes) +
         0.002 * static_cast<double>(use.read_bytes()) +
         0.02 * static_cast<double>(use.written_bytes()) + 0.001 * static_cast<double>(range_nanos);
}

}  // namespace

std::shared_ptr<Tenant> Accounts::TenantOf(uint32_t keyspace) {
  std::shared_ptr<Tenant>& tenant = tenants_[keyspace];
  if (tenant == nullptr) tenant = std::make_shared<Tenant>(keyspace);
  return tenant;
}

std::shared_ptr<Tenant> Accounts::Pin(uint32_t keyspace) {
  MutexLock lock(mutex_);
  return TenantOf(keyspace);
}

std::shared_ptr<Account> Accounts::Find(uint32_t keyspace, const std::string& user) {
  std::pair key(keyspace, user);
  MutexLock lock(mutex_);
  if (const auto found = accounts_.find(key); found != accounts_.end()) return found->second;
  if (tenants_.size() >= kMaxTenants && !tenants_.contains(keyspace)) key.first = kOtherKeyspaces;
  if (accounts_.size() >= kMaxAccounts) key.second = kOtherNames;
  std::shared_ptr<Account>& account = accounts_[key];
  // Certificates may hold any bytes, and reports only text.
  if (account == nullptr) {
    account = std::make_shared<Account>(TenantOf(key.first), absl::CHexEscape(key.second));
  }
  return account;
}

std::vector<usage::v1::Use> Accounts::Take(env::Duration cpu) {
  std::vector<usage::v1::Use> uses;
  double work = 0;
  MutexLock lock(mutex_);
  for (auto at = accounts_.begin(); at != accounts_.end();) {
    // First, because its last holder counts before it lets go.
    const bool is_held = at->second.use_count() > 1;
    Account& account = *at->second;
    usage::v1::Use use;
    for (Account::Count& bucket : account.latencies) {
      use.add_latencies(bucket.exchange(0));
      use.set_requests(use.requests() + *use.latencies().rbegin());
    }
    if (use.requests() == 0) {
      at = is_held ? std::next(at) : accounts_.erase(at);
      continue;
    }
    use.set_keyspace_id(account.tenant->id);
    use.set_user(account.user);
    use.set_errors(account.errors.exchange(0));
    use.set_delayed(account.delayed.exchange(0));
    use.set_read_bytes(account.read_bytes.exchange(0));
    use.set_written_bytes(account.written_bytes.exchange(0));
    use.set_seconds(static_cast<double>(account.nanos.exchange(0)) / 1e9);
    use.set_cpu_seconds(WorkOf(use, account.writes.exchange(0), account.range_nanos.exchange(0)));
    work += use.cpu_seconds();
    uses.push_back(std::move(use));
    ++at;
  }
  std::erase_if(tenants_, [](const auto& one) { return one.second.use_count() == 1; });
  for (usage::v1::Use& use : uses)
    use.set_cpu_seconds(env::Seconds(cpu) * use.cpu_seconds() / work);
  return uses;
}

std::string Accounts::TextOf(uint32_t keyspace) const {
  if (keyspace == kPlainKeys) return "the keys of API V1";
  if (keyspace == kOtherKeyspaces) return "one of the other keyspaces";
  MutexLock lock(mutex_);
  const auto name = names_.find(keyspace);
  // In the audit log, PD puts the name in the place of this.
  if (name == names_.end()) return absl::StrCat("keyspace with id ", keyspace);
  return "keyspace " + name->second;
}

bool Accounts::HasName(uint32_t keyspace) const {
  MutexLock lock(mutex_);
  return keyspace >= kOtherKeyspaces || names_.contains(keyspace);
}

void Accounts::SetName(uint32_t keyspace, const std::string& name) {
  MutexLock lock(mutex_);
  if (names_.size() >= kMaxKeyspaceNames) names_.clear();
  names_[keyspace] = name;
}

}  // namespace flotilla::store
