#include "store/resolve/store_caller.h"

#include "absl/strings/str_cat.h"

namespace flotilla::store {

absl::Status CheckAddressee(uint64_t meant, StoreId self) {
  if (meant == 0 || meant == self.value()) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("the request is for store ", meant, ", but this is store ", self.value()));
}

void StoreCaller::Locate(std::string_view engine_key, pdclient::Callback<Route> done) {
  if (is_stopped_) return std::move(done)(absl::CancelledError("the store is stopping"));
  pd_->GetRegion(engine_key, [done = std::move(done)](absl::StatusOr<pdpb::Region> found) mutable {
    if (!found.ok()) return std::move(done)(std::move(found).status());
    if (found->leader().id() == 0) {
      return std::move(done)(absl::UnavailableError("PD knows no leader of the region"));
    }
    std::move(done)(Route{found->region(), found->leader()});
  });
}

void StoreCaller::Call(StoreId store_id, std::string_view method, MessagePtr request,
                       MessagePtr response, env::Duration timeout, rpc::EventLoop::UnaryDone done) {
  if (is_stopped_) return std::move(done)(absl::CancelledError("the store is stopping"), nullptr);
  auto send = [this, store_id, method, request = std::move(request), response = std::move(response),
               timeout, done = std::move(done)](absl::StatusOr<std::string> address) mutable {
    if (!address.ok()) return std::move(done)(std::move(address).status(), nullptr);
    loop_->CallUnary(
        pool_->Get(*address), method, *request, std::move(response), {.timeout = timeout},
        [this, store_id, done = std::move(done)](absl::Status status, MessagePtr answer) mutable {
          if (!status.ok()) OnFailure(store_id);
          std::move(done)(std::move(status), std::move(answer));
        });
  };
  std::string address;
  {
    MutexLock lock(mutex_);
    if (const auto at = addresses_.find(store_id); at != addresses_.end()) {
      address = at->second.address;
    }
  }
  address.empty() ? AskAddress(store_id, std::move(send)) : send(std::move(address));
}

void StoreCaller::AskAddress(StoreId store_id, pdclient::Callback<std::string> done) {
  if (is_stopped_) return std::move(done)(absl::CancelledError("the store is stopping"));
  pd_->GetStore(store_id, [this, store_id,
                           done = std::move(done)](absl::StatusOr<metapb::Store> store) mutable {
    if (!store.ok()) return std::move(done)(std::move(store).status());
    {
      MutexLock lock(mutex_);
      addresses_[store_id] = {store->address(), loop_->clock().Now()};
    }
    std::move(done)(store->address());
  });
}

void StoreCaller::OnFailure(StoreId store_id) {
  constexpr env::Duration kAskInterval = std::chrono::seconds(5);
  const env::Instant now = loop_->clock().Now();
  {
    MutexLock lock(mutex_);
    env::Instant& asked = addresses_[store_id].asked;
    if (now < asked + kAskInterval) return;
    asked = now;
  }
  AskAddress(store_id, [](const absl::StatusOr<std::string>&) {});
}

}  // namespace flotilla::store
