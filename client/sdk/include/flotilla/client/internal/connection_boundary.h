// The binary interface of keyspaces, administration and leases, under the rules of boundary.h. For
// these headers only: applications use Connection, AdminClient and LeaseLock.
#ifndef FLOTILLA_CLIENT_INTERNAL_CONNECTION_BOUNDARY_H_
#define FLOTILLA_CLIENT_INTERNAL_CONNECTION_BOUNDARY_H_

#include <cstddef>
#include <cstdint>

#include "flotilla/client/internal/boundary.h"

namespace flotilla::client::boundary {

// Each lists the texts and the numbers of its request, and after the arrow those of its rows. The
// commands on keys also take a keyspace. A region's row is start, end; id, leader, stores.
enum class AdminCommand : int32_t {
  kKeyspaces,       // -> name, group separator; id, arcs, has history, is enabled
  kCreateKeyspace,  // name, group separator; arcs, replicas, has history
  kDeleteKeyspace,  // name
  kStores,          // -> address, state, and names and values of labels; id, replicas, leaders
  kRegions,         // start, end -> regions
  kSplit,           // keys
  kSplitEvenly,     // start, end; parts
  kScatter,         // regions
  kMove,            // region, from, to
  kTransferLeader,  // region, to
  kFeeds,           // -> name; position, lag
  kCreateFeed,      // name; position
  kDeleteFeed,      // name
};

struct Fields {
  const Bytes* texts = nullptr;
  size_t text_count = 0;
  const uint64_t* numbers = nullptr;
  size_t number_count = 0;
};

struct AdminRequest {
  AdminCommand command = AdminCommand::kKeyspaces;
  Fields fields;
  Bytes keyspace;
  bool is_transactional = false;
  int64_t wait_ms = 0;
  void (*on_row)(void* context, const Fields* row) = nullptr;
  // Called once, and last.
  Done on_end = nullptr;
};

struct LeaseHandle;
// After a failure `lease` is null. Otherwise the receiver passes it to flotilla_client_v1_unlock.
using LockDone = void (*)(void* context, const Answer* answer, LeaseHandle* lease, uint64_t token);
// It is called once. `is_lost` is 0 if the lease was released, or has got another watcher.
using LeaseEnded = void (*)(void* context, int32_t is_lost);

extern "C" {

// These return null after a failure, which `done` gets before they return. A client must be closed
// after `connection`, and an engine lives as long as that.
Client* flotilla_client_v1_open_raw(Client* connection, const Bytes* keyspace, Done done,
                                    void* context);
TxnEngine* flotilla_client_v1_open_transactions(Client* connection, const Bytes* keyspace,
                                                Done done, void* context);

// They return after `on_end`. The second one serves the commands on feeds.
void flotilla_client_v1_admin(Client* connection, const AdminRequest* request, void* context);
void flotilla_client_v1_admin_feeds(Client* connection, const AdminRequest* request, void* context);

void flotilla_client_v1_lock(RawCore* raw, const Bytes* key, int64_t lease_s, int64_t wait_ms,
                             LockDone done, void* context);
// In milliseconds. 0: the lease has ended.
int64_t flotilla_client_v1_lease_left(const LeaseHandle* lease);
void flotilla_client_v1_lease_watch(LeaseHandle* lease, LeaseEnded ended, void* context);
// It waits for the release unless the caller is a thread of the client, and frees `lease`.
void flotilla_client_v1_unlock(LeaseHandle* lease, Done done, void* context);

}  // extern "C"

}  // namespace flotilla::client::boundary

#endif  // FLOTILLA_CLIENT_INTERNAL_CONNECTION_BOUNDARY_H_
