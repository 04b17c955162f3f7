// What a transactional request that may write is checked for besides its keys. Pure functions.
#ifndef FLOTILLA_STORE_KV_TXN_REQUEST_CHECKS_H_
#define FLOTILLA_STORE_KV_TXN_REQUEST_CHECKS_H_

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <type_traits>

#include "absl/status/status.h"
#include "common/errors/errors.h"
#include "store/format/safe_points.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::store {

// Refuses the fields that change the meaning of a request in a way that stores do not support.
template <typename Request>
absl::Status CheckFields(const Request& request) {
  bool is_in_file = false;
  if constexpr (requires { request.is_txn_file(); }) is_in_file = request.is_txn_file();
  if constexpr (std::is_same_v<Request, kvrpcpb::PrewriteRequest>) {
    is_in_file = !request.txn_file_chunks().empty();
    if (request.skip_constraint_check()) {
      return errors::kUnsupported.Status(
          "skip_constraint_check is not supported; conflicts are always checked");
    }
  } else if constexpr (std::is_same_v<Request, kvrpcpb::PessimisticLockRequest>) {
    if (request.force()) {
      return errors::kUnsupported.Status(
          "force is not supported; use the wake-up mode WakeUpModeForceLock");
    }
  } else if constexpr (std::is_same_v<Request, kvrpcpb::ResolveLockRequest>) {
    is_in_file |= std::ranges::any_of(request.txn_infos(), &kvrpcpb::TxnInfo::is_txn_file);
    if (!request.txn_infos().empty() &&
        (request.start_version() != 0 || request.commit_version() != 0)) {
      return absl::InvalidArgumentError(
          "ResolveLock takes start_version and commit_version, or txn_infos, but not both");
    }
  }
  if (!is_in_file) [[likely]]
    return absl::OkStatus();
  return errors::kUnsupported.Status(
      "transactions in files are not supported; send the mutations in the request");
}

inline const std::string& RequestKeyOf(const std::string& key) { return key; }
inline const std::string& RequestKeyOf(const kvrpcpb::Mutation& mutation) { return mutation.key(); }
inline std::span<const std::string> OneKey(const std::string& key) { return {&key, 1}; }

// As SafePoints::GcOf, for the keys of a command and the start of its transaction.
uint64_t CollectedFor(const SafePoints& points, const auto& keys, uint64_t start_ts) {
  uint64_t point = 0;
  for (const auto& key : keys) {
    point = std::max(point, points.GcOf(start_ts, OneKey(RequestKeyOf(key))));
  }
  return point;
}

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_KV_TXN_REQUEST_CHECKS_H_
