// The key errors of the model.
#ifndef FLOTILLA_TESTS_STORE_TXN_MODEL_ERRORS_H_
#define FLOTILLA_TESTS_STORE_TXN_MODEL_ERRORS_H_

#include <optional>
#include <string>

#include "tests/store/txn/txn_model.h"

namespace flotilla::store::txn {

using MaybeError = std::optional<kvrpcpb::KeyError>;

inline kvrpcpb::KeyError ModelAbort(const std::string& name) {
  kvrpcpb::KeyError error;
  error.set_abort(name);
  return error;
}

inline kvrpcpb::KeyError ModelLocked(const ModelKey& key) {
  kvrpcpb::KeyError error;
  *error.mutable_locked() = *key.lock;
  return error;
}

inline kvrpcpb::KeyError ModelExists(const std::string& key) {
  kvrpcpb::KeyError error;
  error.mutable_already_exist()->set_key(key);
  return error;
}

inline kvrpcpb::KeyError ModelNotFound(const std::string& primary, uint64_t start_ts) {
  kvrpcpb::KeyError error;
  error.mutable_txn_not_found()->set_primary_key(primary);
  error.mutable_txn_not_found()->set_start_ts(start_ts);
  return error;
}

inline kvrpcpb::KeyError ModelConflict(kvrpcpb::WriteConflict::Reason reason,
                                       const std::string& key, const std::string& primary,
                                       uint64_t start_ts, const ModelVersion& other) {
  kvrpcpb::KeyError error;
  error.set_retryable("write conflict");
  kvrpcpb::WriteConflict& conflict = *error.mutable_conflict();
  conflict.set_reason(reason);
  conflict.set_key(key);
  conflict.set_primary(primary);
  conflict.set_start_ts(start_ts);
  conflict.set_conflict_ts(other.start_ts);
  conflict.set_conflict_commit_ts(other.commit_ts);
  return error;
}

}  // namespace flotilla::store::txn

#endif  // FLOTILLA_TESTS_STORE_TXN_MODEL_ERRORS_H_
