// Resolves locks for users who may not write all keys of the locks' transaction.
//
// In the public protocol a reader that meets a lock finds out the transaction's fate, and tells the
// stores. Believing it would let a reader commit or roll back whatever it likes. So such a user
// only watches, while the store's own resolver does the work.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_SERVICE_LOCK_PROXY_H_
#define FLOTILLA_STORE_SERVICE_LOCK_PROXY_H_

#include <set>

#include "common/auth/rights.h"
#include "store/kv/txn_api.h"
#include "store/resolve/lock_resolver.h"

namespace flotilla::store {

class LockProxy {
 public:
  // All must outlive it.
  struct Parts {
    const KeyCodec* codec = nullptr;
    const engine::KvEngine* engine = nullptr;
    const RegionIndex* index = nullptr;
    const ReadGuard* guard = nullptr;
    TxnApi* txn = nullptr;
    LockResolver* resolver = nullptr;
  };
  explicit LockProxy(const Parts& parts) : parts_(parts) {}

  // The user is about to learn of this lock. Removes the keys that it may not read, and resolves
  // an expired lock that the user cannot.
  void OnLockMet(const auth::Rights& rights, kvrpcpb::LockInfo& lock) const;

  // Takes from the request what would end a transaction whose primary the user may not write.
  static void Restrain(const auth::Rights& rights, kvrpcpb::CheckTxnStatusRequest& request);
  // Reports a transaction that the user cannot end as running, so that it asks again.
  void OnStatus(const auth::Rights& rights, const kvrpcpb::CheckTxnStatusRequest& request,
                kvrpcpb::CheckTxnStatusResponse& response) const;

  // These return false if the user may make the request itself. Otherwise they take `done`, and
  // tell the client to retry until the locks that it names and may read are gone.
  bool TakeOver(const auth::Rights& rights, const kvrpcpb::ResolveLockRequest& request,
                kvrpcpb::ResolveLockResponse* response, Responder& done) const;
  bool TakeOver(const auth::Rights& rights, const kvrpcpb::PessimisticRollbackRequest& request,
                kvrpcpb::PessimisticRollbackResponse* response, Responder& done) const;

 private:
  template <typename Request, typename Response>
  bool Watch(const auth::Rights& rights, const Request& request, std::set<txn::Timestamp> named,
             Response* response, Responder& done) const;
  // Hands the lock to the resolver, which asks its primary.
  void Resolve(const kvrpcpb::LockInfo& lock) const;
  void ResolveIfExpired(const kvrpcpb::LockInfo& lock) const;

  const Parts parts_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_LOCK_PROXY_H_
