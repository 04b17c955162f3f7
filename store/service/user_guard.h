// What a store does for a user besides checking its keys: it resolves locks in the user's place
// (lock_proxy.h), and removes the keys of others from the responses.
//
// Thread-safe. The caller of each call must be limited to its grants.
#ifndef FLOTILLA_STORE_SERVICE_USER_GUARD_H_
#define FLOTILLA_STORE_SERVICE_USER_GUARD_H_

#include "common/auth/caller.h"
#include "store/service/lock_proxy.h"

namespace flotilla::store {

class UserGuard {
 public:
  explicit UserGuard(const LockProxy::Parts& parts) : locks_(parts) {}

  // True: `done` was taken. False: the request, which may have been changed, goes to its handler.
  bool TakeOver(Responder& done) const;
  void Screen(const Call& call) const;

 private:
  void ScreenKeyError(const auth::Rights& rights, kvrpcpb::KeyError& error) const;

  const LockProxy locks_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_USER_GUARD_H_
