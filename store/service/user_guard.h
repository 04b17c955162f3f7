// Stands between users and the handlers of a store: it refuses requests beyond their grants
// (user_keys.h), and removes the keys of others from the responses. Callers whose roles decide
// never come here.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_SERVICE_USER_GUARD_H_
#define FLOTILLA_STORE_SERVICE_USER_GUARD_H_

#include <memory>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "common/auth/caller.h"
#include "common/rpc/method_binder.h"
#include "store/service/lock_proxy.h"
#include "store/service/request_kind.h"

namespace flotilla::store {

// All live until the request is answered.
struct UserCall {
  // It has rights.
  const auth::Caller* user = nullptr;
  google::protobuf::Message* request = nullptr;
  google::protobuf::Message* response = nullptr;
};

class UserGuard {
 public:
  explicit UserGuard(const LockProxy::Parts& parts);

  // True: the request, which may have been changed, goes to its handler. False: `done` was taken.
  bool Admit(const UserCall& call, rpc::Done& done) const;
  // For every response before it leaves.
  void Screen(const UserCall& call) const;

  // Of the messages of `call`. Null: they are not those of a client's request.
  const RequestKind* KindOfCall(const UserCall& call) const;
  const KeyCodec& codec() const { return *codec_; }

 private:
  struct Rule {
    bool (UserGuard::*admit)(const UserCall&, rpc::Done&) const;
    void (UserGuard::*screen)(const UserCall&) const;
    const RequestKind* kind;
  };
  using Types = std::pair<const google::protobuf::Descriptor*, const google::protobuf::Descriptor*>;

  template <typename Request, typename Response>
  void AddRule();
  template <typename Request, typename Response>
  bool AdmitAs(const UserCall& call, rpc::Done& done) const;
  template <typename Request, typename Response>
  void ScreenAs(const UserCall& call) const;
  void ScreenKeyError(const auth::Rights& rights, kvrpcpb::KeyError& error) const;
  // Null: there is none.
  const Rule* RuleOf(const UserCall& call) const;

  const KeyCodec* const codec_;
  const LockProxy locks_;
  absl::flat_hash_map<Types, Rule> rules_;
};

// Binds unary methods behind the guard and the keyspaces' queues. The handler of a stream must ask
// them itself.
class GuardedBinder final : public rpc::MethodBinder {
 public:
  // The last two must outlive the calls.
  GuardedBinder(rpc::MethodBinder* server, const UserGuard* guard, Tenants* tenants)
      : server_(server), guard_(guard), tenants_(tenants) {}

  void AddUnary(std::string_view method, std::unique_ptr<rpc::UnaryHandler> handler) override;
  void AddStream(std::string_view method, rpc::StreamAcceptor acceptor) override {
    server_->AddStream(method, std::move(acceptor));
  }

 private:
  rpc::MethodBinder* const server_;
  const UserGuard* const guard_;
  Tenants* const tenants_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_USER_GUARD_H_
