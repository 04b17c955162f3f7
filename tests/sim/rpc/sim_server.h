// The methods that a simulated process serves.
//
// Not thread-safe: all of a simulation runs in one thread.
#ifndef FLOTILLA_TESTS_SIM_RPC_SIM_SERVER_H_
#define FLOTILLA_TESTS_SIM_RPC_SIM_SERVER_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/auth/directory.h"
#include "common/rpc/caller_check.h"
#include "common/rpc/method_binder.h"

namespace flotilla::sim {

inline std::string HeaderIn(const rpc::Headers& headers, std::string_view name) {
  for (const auto& [key, value] : headers) {
    if (key == name) return value;
  }
  return "";
}

class SimServer final : public rpc::MethodBinder {
 public:
  void AddUnary(const rpc::Method& method, std::unique_ptr<rpc::UnaryHandler> handler) override {
    unary_[method.name] = OnBound(method, std::move(handler));
  }
  void AddStream(const rpc::Method& method, rpc::StreamAcceptor acceptor) override {
    streams_[method.name] = OnBound(method, std::move(acceptor));
  }

  // Null: there is no such method.
  rpc::UnaryHandler* FindUnary(const std::string& method) const {
    const auto found = unary_.find(method);
    return found == unary_.end() ? nullptr : found->second.get();
  }
  const rpc::StreamAcceptor* FindStream(const std::string& method) const {
    const auto found = streams_.find(method);
    return found == streams_.end() ? nullptr : &found->second;
  }
  const auto& unary_methods() const { return unary_; }
  const auto& stream_methods() const { return streams_; }

  // From now on it tells its callers apart, as with TLS. `users` must outlive the calls.
  void Guard(tls::Role self, const auth::Directory* users) {
    policy_.emplace(config::Security(), self);
    users_ = users;
  }
  // Null: it has no guard.
  const tls::AccessPolicy* policy() const { return policy_.has_value() ? &*policy_ : nullptr; }
  // The name of a host stands for its certificate: "user-NAME" and "user-NAME.1" are those of a
  // user, and other clients are administrators.
  auth::CallerPtr Identify(const std::string& host, const rpc::Headers& headers = {}) const {
    if (!policy_.has_value()) return nullptr;
    std::string name =
        host.starts_with("user-") ? host.substr(5, host.find('.') - 5) : "flotilla-admin";
    if (host.starts_with("store")) name = "flotilla-store";
    if (host.starts_with("pd")) name = "flotilla-pd";
    auth::CallerPtr sender = auth::Identify(users_, {{name}, "1", policy_->RolesOf({name})});
    const std::string header = HeaderIn(headers, rpc::kCallerHeader);
    if (header.empty()) return sender;
    return rpc::ForwardedCaller(*sender, header, *policy_).value_or(auth::Identify(users_, {}));
  }
  absl::Status CheckCall(const auth::CallerPtr& caller, const std::string& method) const {
    if (caller == nullptr || !policy_.has_value()) return absl::OkStatus();
    return caller->CheckCall(method, CallersOf(method));
  }

 private:
  std::optional<tls::AccessPolicy> policy_;
  const auth::Directory* users_ = nullptr;
  std::map<std::string, std::unique_ptr<rpc::UnaryHandler>> unary_;
  std::map<std::string, rpc::StreamAcceptor> streams_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_RPC_SIM_SERVER_H_
