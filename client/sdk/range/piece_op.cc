#include "client/sdk/range/piece_op.h"

#include "client/sdk/txn/engine.h"

namespace flotilla::client {

RangeSource RangeSource::Of(boundary::TxnEngine* engine) {
  if (engine == nullptr) return {};
  txn::Services& services = static_cast<txn::Engine*>(engine)->services();
  return {&services.core(), &services};
}

RangeSource RangeSource::Of(boundary::TxnHandle* snapshot) {
  if (snapshot == nullptr) return {};
  txn::Services* const services = snapshot->session->services();
  return {&services->core(), services, snapshot->session->start_ts()};
}

Reaction PieceOpBase::ReactTo(const errorpb::Error& error) const {
  // A raw request that may be repeated is also repeated after an unknown outcome.
  const bool is_repeated = effect() == Effect::kRead && error.has_undetermined_result();
  return is_raw_ && !is_repeated ? ReactToRegionError(error) : TxnOpBase::ReactTo(error);
}

}  // namespace flotilla::client
