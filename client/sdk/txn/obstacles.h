// What keeps a transactional read from returning its values.
#ifndef FLOTILLA_CLIENT_SDK_TXN_OBSTACLES_H_
#define FLOTILLA_CLIENT_SDK_TXN_OBSTACLES_H_

#include "client/sdk/txn/services.h"
#include "common/errors/errors.h"
#include "tikv/kvrpcpb.pb.h"

namespace flotilla::client::txn {

// The key errors of a response.
struct Obstacles {
  template <typename Response>
  explicit Obstacles(const Response& response) {
    if (response.has_error()) Add(response.error());
    if constexpr (requires { response.pairs(); }) {
      for (const kvrpcpb::KvPair& pair : response.pairs()) {
        if (pair.has_error()) Add(pair.error());
      }
    }
  }
  void Add(const kvrpcpb::KeyError& found) {
    if (found.has_locked()) {
      locks.push_back(found.locked());
    } else {
      error = &found;
    }
  }
  bool is_too_large() const {
    return error != nullptr && (errors::Is(error->abort(), errors::kAnswerTooLarge) ||
                                errors::Is(error->abort(), errors::kScanTooLarge));
  }

  Locks locks;
  const kvrpcpb::KeyError* error = nullptr;
};

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_OBSTACLES_H_
