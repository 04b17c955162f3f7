#include "store/service/user_guard.h"

#include <algorithm>
#include <optional>
#include <string>
#include <type_traits>

#include "absl/strings/str_cat.h"
#include "store/request/method.h"

namespace flotilla::store {
namespace {

// Returns the request if it has this type, and otherwise null.
template <typename Request>
Request* RequestAs(const Call& call) {
  const bool is_it = call.method->facts().request == &Request::default_instance();
  return is_it ? static_cast<Request*>(call.request) : nullptr;
}

// As PD shows them (pd/api/visible_regions.h).
void CutRegions(const auth::Rights& rights,
                google::protobuf::RepeatedPtrField<metapb::Region>& regions) {
  for (int i = regions.size() - 1; i >= 0; --i) {
    metapb::Region& region = regions[i];
    const auto seen = rights.boundaries(auth::kRead).Hull({region.start_key(), region.end_key()});
    if (seen.has_value()) {
      region.set_start_key(seen->start);
      region.set_end_key(seen->end);
    } else {
      regions.DeleteSubrange(i, 1);
    }
  }
}

void HideBoundaries(const auth::Rights& rights, errorpb::Error& error) {
  if (error.has_epoch_not_match()) {
    CutRegions(rights, *error.mutable_epoch_not_match()->mutable_current_regions());
  }
  if (error.has_key_not_in_region()) {
    const uint64_t id = error.key_not_in_region().region_id();
    error.Clear();
    error.set_message(absl::StrCat("a key of the request lies outside of region ", id));
    error.mutable_key_not_in_region()->set_region_id(id);
  }
}

void HideBoundaries(const auth::Rights& rights, kvrpcpb::SplitRegionResponse& response) {
  CutRegions(rights, *response.mutable_regions());
  if (response.regions().empty()) return;
  *response.mutable_left() = response.regions(0);
  *response.mutable_right() = *response.regions().rbegin();
}

}  // namespace

bool UserGuard::TakeOver(Responder& done) const {
  const Call& call = done.call();
  const auth::Rights& rights = *call.caller->rights;
  if (auto* request = RequestAs<kvrpcpb::ResolveLockRequest>(call)) {
    return locks_.TakeOver(rights, *request,
                           static_cast<kvrpcpb::ResolveLockResponse*>(call.response), done);
  }
  if (auto* request = RequestAs<kvrpcpb::PessimisticRollbackRequest>(call)) {
    return locks_.TakeOver(rights, *request,
                           static_cast<kvrpcpb::PessimisticRollbackResponse*>(call.response), done);
  }
  if (auto* request = RequestAs<kvrpcpb::CheckTxnStatusRequest>(call))
    LockProxy::Restrain(rights, *request);
  return false;
}

void UserGuard::Screen(const Call& call) const {
  const auth::Rights& rights = *call.caller->rights;
  const ForeignKeys found = call.method->ForeignKeysIn(*call.response);
  if (found.region_error != nullptr) return HideBoundaries(rights, *found.region_error);
  for (kvrpcpb::KeyError* error : found.errors) ScreenKeyError(rights, *error);
  for (kvrpcpb::LockInfo* lock : found.locks) locks_.OnLockMet(rights, *lock);
  if (auto* request = RequestAs<kvrpcpb::CheckTxnStatusRequest>(call)) {
    locks_.OnStatus(rights, *request,
                    static_cast<kvrpcpb::CheckTxnStatusResponse&>(*call.response));
  } else if (RequestAs<kvrpcpb::SplitRegionRequest>(call) != nullptr) {
    HideBoundaries(rights, static_cast<kvrpcpb::SplitRegionResponse&>(*call.response));
  } else if (RequestAs<kvrpcpb::MvccGetByKeyRequest>(call) != nullptr) {
    auto& response = static_cast<kvrpcpb::MvccGetByKeyResponse&>(*call.response);
    const auto is_hidden = [&](const auto& key) { return !rights.keys(auth::kRead).Contains(key); };
    if (std::ranges::any_of(response.info().lock().secondaries(), is_hidden)) {
      response.mutable_info()->mutable_lock()->clear_secondaries();
    }
  }
}

void UserGuard::ScreenKeyError(const auth::Rights& rights, kvrpcpb::KeyError& error) const {
  const auth::KeySet& readable = rights.keys(auth::kRead);
  if (error.has_locked()) locks_.OnLockMet(rights, *error.mutable_locked());
  if (error.has_primary_mismatch() &&
      !readable.Contains(error.primary_mismatch().lock_info().key())) {
    error.mutable_primary_mismatch()->clear_lock_info();
  }
  if (!error.has_deadlock()) return;
  kvrpcpb::Deadlock& deadlock = *error.mutable_deadlock();
  if (!readable.Contains(deadlock.deadlock_key())) deadlock.clear_deadlock_key();
  for (auto& wait : *deadlock.mutable_wait_chain()) {
    if (readable.Contains(wait.key())) continue;
    wait.clear_key();
    wait.clear_resource_group_tag();
  }
}

}  // namespace flotilla::store
