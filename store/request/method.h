// The descriptor of a method for keys. It stands beside the handler, and has all that the entrance
// (store/service/entrance.h) decides by. CONTRIBUTING.md shows how to add one.
#ifndef FLOTILLA_STORE_REQUEST_METHOD_H_
#define FLOTILLA_STORE_REQUEST_METHOD_H_

#include <algorithm>
#include <initializer_list>
#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/rpc/method_binder.h"
#include "common/rpc/method_metrics.h"
#include "store/request/api_reply.h"
#include "store/request/call.h"
#include "store/request/request_keys.h"
#include "store/tenant/audited_request.h"

namespace flotilla::store {

// It selects the queues and the priority of a request, and what counts for quotas and charts.
enum class WorkClass : uint8_t {
  kRead,     // It reads a few keys.
  kScan,     // It reads every key of a range.
  kWrite,    // It counts for the quota's rate if it adds data.
  kLock,     // It takes locks, and always counts for the rate.
  kErasure,  // It deletes a range, which is audited in every keyspace.
  kUrgent,   // It releases or renews locks. Others wait for it, so it is never queued.
  kQuery,    // It scans in the background.
  kCopy,     // It scans in the background, and counts for the rate only if a user asks.
  kControl,  // It belongs to no keyspace, unless it destroys data.
  kWait,     // It belongs to no keyspace, and is slow by design.
};

inline constexpr auth::Callers kApplications = auth::kClients | auth::kUsers;

template <typename Request>
struct Descriptor {
  const char* name;
  auth::Callers callers;
  WorkClass work;
  // Names each key and the right that it needs. A method for users must have it.
  void (*keys)(const Request&, RequestKeys&) = nullptr;
  // Words what the request has changed.
  void (*audit)(const Request&, AuditedRequest&) = nullptr;
  // See Demand, also for the next two.
  bool (*adds_data)(const Request&) = nullptr;
  bool (*destroys)(const Request&, const KeyCodec&) = nullptr;
  bool (*uses_reserve)(const Request&) = nullptr;
  // It addresses the store, so its clients ignore region errors, and it may fail halfway. It is
  // served however many requests are in flight.
  bool is_for_store = false;
  bool is_thread_safe = true;
};

// A usual value of Descriptor::adds_data.
bool Always(const auto& /*request*/) { return true; }

// The parts of a response that may name other keys than its request. every_method_test.cc fails if
// ForeignKeysIn misses one.
struct ForeignKeys {
  errorpb::Error* region_error = nullptr;
  std::vector<kvrpcpb::KeyError*> errors = {};
  std::vector<kvrpcpb::LockInfo*> locks = {};
};

// A descriptor and its handler, with their types erased. Thread-safe.
class Method {
 public:
  using Message = google::protobuf::Message;
  struct Facts {
    rpc::Method rpc;
    WorkClass work;
    bool has_keys;
    bool is_for_store;
    // It may be refused with ServerIsBusy.
    bool is_limited;
    const Message* request;
    const Message* response;
    rpc::MethodMetrics metrics;
  };

  explicit Method(Facts facts) : facts_(std::move(facts)) {}
  virtual ~Method() = default;

  const Facts& facts() const { return facts_; }
  bool IsOneOf(std::initializer_list<WorkClass> classes) const {
    return std::ranges::count(classes, facts_.work) > 0;
  }
  bool is_queued_write() const {
    return IsOneOf({WorkClass::kWrite, WorkClass::kLock, WorkClass::kErasure});
  }

  // Names the keys, and returns the part of the demand that depends on the request.
  virtual Demand Examine(const Message& request, RequestKeys& keys,
                         const KeyCodec& codec) const = 0;
  // Null: the request has none.
  virtual kvrpcpb::Context* ContextOf(Message& request) const = 0;
  virtual void Handle(Responder done) const = 0;
  virtual void Refuse(const absl::Status& refusal, Message* response, rpc::Done done) const = 0;
  virtual const errorpb::Error* RegionErrorIn(const Message& response) const = 0;
  virtual bool HasKeyErrorIn(const Message& response) const = 0;
  virtual ForeignKeys ForeignKeysIn(Message& response) const = 0;
  virtual void Audit(const Message& request, AuditedRequest& entries) const = 0;

 private:
  const Facts facts_;
};

template <typename Api, typename Request, typename Response>
class TypedMethod final : public Method {
 public:
  using Handler = void (Api::*)(const Request&, Response*, Responder);

  TypedMethod(Handler handler, Api* api, const Descriptor<Request>& it, metrics::Registry* metrics)
      : Method({{it.name, it.callers, it.is_thread_safe, /*logs_slow_calls=*/false},
                it.work,
                it.keys != nullptr,
                it.is_for_store,
                HasRegionErrors<Response> && !it.is_for_store,
                &Request::default_instance(),
                &Response::default_instance(),
                {metrics, "store", it.name}}),
        handler_(handler),
        api_(api),
        descriptor_(it) {
    CHECK(it.keys != nullptr || !it.callers.has_users) << it.name << " names no keys";
  }

  Demand Examine(const Message& message, RequestKeys& keys, const KeyCodec& codec) const override {
    const auto& request = static_cast<const Request&>(message);
    if (descriptor_.keys != nullptr) descriptor_.keys(request, keys);
    return {
        .adds_data = descriptor_.adds_data != nullptr && descriptor_.adds_data(request),
        .uses_reserve = descriptor_.uses_reserve != nullptr && descriptor_.uses_reserve(request),
        .destroys = descriptor_.destroys != nullptr && descriptor_.destroys(request, codec)};
  }
  kvrpcpb::Context* ContextOf(Message& message) const override {
    auto& request = static_cast<Request&>(message);
    if constexpr (requires { request.context(); }) return request.mutable_context();
    return nullptr;
  }
  void Handle(Responder done) const override {
    const Call& call = done.call();
    (api_->*handler_)(static_cast<const Request&>(*call.request),
                      static_cast<Response*>(call.response), std::move(done));
  }
  void Refuse(const absl::Status& refusal, Message* response, rpc::Done done) const override {
    RefuseRequest(refusal, static_cast<Response*>(response), std::move(done));
  }
  const errorpb::Error* RegionErrorIn(const Message& response) const override {
    return rpc::RegionErrorOf(static_cast<const Response&>(response));
  }
  bool HasKeyErrorIn(const Message& response) const override {
    return HasKeyError(static_cast<const Response&>(response));
  }
  ForeignKeys ForeignKeysIn(Message& message) const override {
    auto& response = static_cast<Response&>(message);
    if constexpr (HasRegionErrors<Response>) {
      if (response.has_region_error()) return {response.mutable_region_error()};
    }
    ForeignKeys found;
    if constexpr (requires { response.error().has_locked(); }) {
      if (response.has_error()) found.errors.push_back(response.mutable_error());
    }
    if constexpr (requires { response.key_error(); }) {
      if (response.has_key_error()) found.errors.push_back(response.mutable_key_error());
    }
    if constexpr (requires { response.errors(); }) {
      for (kvrpcpb::KeyError& error : *response.mutable_errors()) found.errors.push_back(&error);
    }
    if constexpr (requires { response.pairs(); }) {
      for (kvrpcpb::KvPair& pair : *response.mutable_pairs()) {
        if (pair.has_error()) found.errors.push_back(pair.mutable_error());
      }
    }
    if constexpr (requires { response.locks(); }) {
      for (kvrpcpb::LockInfo& lock : *response.mutable_locks()) found.locks.push_back(&lock);
    }
    if constexpr (requires { response.locked(); }) {
      if (response.has_locked()) found.locks.push_back(response.mutable_locked());
    }
    return found;
  }
  void Audit(const Message& request, AuditedRequest& entries) const override {
    if (descriptor_.audit != nullptr)
      descriptor_.audit(static_cast<const Request&>(request), entries);
  }

 private:
  const Handler handler_;
  Api* const api_;
  const Descriptor<Request> descriptor_;
};

// The methods of a store. All are added before the first call.
class Methods {
 public:
  explicit Methods(metrics::Registry* metrics) : metrics_(metrics) {}

  // `api` must outlive the calls.
  template <typename Api, typename Request, typename Response>
  void Add(void (Api::*handler)(const Request&, Response*, Responder), Api* api,
           const std::type_identity_t<Descriptor<Request>>& descriptor) {
    all_.push_back(
        std::make_unique<TypedMethod<Api, Request, Response>>(handler, api, descriptor, metrics_));
  }

  const std::vector<std::unique_ptr<Method>>& all() const { return all_; }
  std::vector<rpc::MethodMetrics> MetricsOf(std::initializer_list<WorkClass> classes) const {
    std::vector<rpc::MethodMetrics> found;
    for (const auto& method : all_) {
      if (method->IsOneOf(classes)) found.push_back(method->facts().metrics);
    }
    return found;
  }

 private:
  metrics::Registry* const metrics_;
  std::vector<std::unique_ptr<Method>> all_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_METHOD_H_
