// One request of a client on its way through a store: what it asks of its keyspace, and its place
// in the keyspace's window.
//
// Not thread-safe: it goes with its request.
#ifndef FLOTILLA_STORE_TENANT_TICKET_H_
#define FLOTILLA_STORE_TENANT_TICKET_H_

#include <cstddef>
#include <cstdint>
#include <memory>

#include "common/env/clock.h"
#include "store/tenant/accounts.h"

namespace flotilla::store {

class Tenants;

struct Demand {
  uint32_t keyspace = kPlainKeys;
  // False: it needs no ticket.
  bool is_counted = true;
  // It counts for the quota's rate, and may wait for it.
  bool needs_rate = false;
  // It needs a place in the window.
  bool needs_share = false;
  bool writes = false;
  bool adds_data = false;
  // Nothing holds it back.
  bool ends_transaction = false;
  // It is audited in every keyspace.
  bool destroys = false;
  bool reads_range = false;
};

struct Ticket {
  struct Leave {
    void operator()(Tenant* tenant) const;

    Tenants* tenants;
    uint64_t generation;
    int64_t places;
  };

  // Null: the request is not counted.
  std::shared_ptr<Account> account;
  Demand demand;
  size_t bytes = 0;
  env::Instant came;

  // Tenants sets the rest when the request enters.
  bool is_audited = false;
  // Its keyspace was busy, so its latency tells how large the window may be.
  bool is_sample = false;
  env::Instant entered;
  // Null: it holds none.
  std::unique_ptr<Tenant, Leave> place;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_TENANT_TICKET_H_
