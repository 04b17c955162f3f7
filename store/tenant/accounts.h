// Counts the requests of each caller in each keyspace, from one report to PD to the next.
//
// Thread-safe. Find locks and counting does not, so a stream caches its Account.
#ifndef FLOTILLA_STORE_TENANT_ACCOUNTS_H_
#define FLOTILLA_STORE_TENANT_ACCOUNTS_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "common/base/usage.h"
#include "common/env/clock.h"
#include "flotilla/usage.pb.h"

namespace flotilla::store {

// A keyspace on this store, as every request needs to know it. Tenants writes the members.
struct Tenant {
  explicit Tenant(uint32_t keyspace) : id(keyspace) {}

  const uint32_t id;
  std::atomic<bool> has_rate{false};
  std::atomic<bool> is_audited{false};
  // The size of its quota while that is reached, and otherwise 0.
  std::atomic<uint64_t> spent_bytes{0};
  // What it has written since then in order to free space.
  std::atomic<uint64_t> overdraft_bytes{0};
};

struct Account {
  using Count = std::atomic<uint64_t>;

  Account(std::shared_ptr<Tenant> keyspace, std::string name)
      : tenant(std::move(keyspace)), user(std::move(name)) {}

  const std::shared_ptr<Tenant> tenant;
  const std::string user;
  std::array<Count, kLatencyBuckets> latencies{};
  Count nanos{0};
  Count errors{0};
  Count delayed{0};
  Count read_bytes{0};
  Count written_bytes{0};
  Count writes{0};
  // How long its requests over ranges were served.
  Count range_nanos{0};
};

class Accounts {
 public:
  // Further users of a keyspace share one account, and further keyspaces one tenant.
  static constexpr size_t kMaxAccounts = 2048;
  static constexpr size_t kMaxTenants = 4096;

  std::shared_ptr<Account> Find(uint32_t keyspace, const std::string& user);
  // For a keyspace with a quota, which gets its own Tenant also beyond kMaxTenants.
  std::shared_ptr<Tenant> Pin(uint32_t keyspace);
  // Returns what was counted since the last call, in which the process has used `cpu`. Forgets the
  // accounts and tenants that are no longer referenced.
  std::vector<usage::v1::Use> Take(env::Duration cpu);

  // "keyspace orders", or with its id until PD has told the name.
  std::string TextOf(uint32_t keyspace) const;
  bool HasName(uint32_t keyspace) const;
  void SetName(uint32_t keyspace, const std::string& name);

 private:
  std::shared_ptr<Tenant> TenantOf(uint32_t keyspace) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  std::map<uint32_t, std::shared_ptr<Tenant>> tenants_ ABSL_GUARDED_BY(mutex_);
  std::map<std::pair<uint32_t, std::string>, std::shared_ptr<Account>> accounts_
      ABSL_GUARDED_BY(mutex_);
  std::map<uint32_t, std::string> names_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_TENANT_ACCOUNTS_H_
