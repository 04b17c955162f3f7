// A bidirectional stream on which each request gets one response, in the order of the requests:
// Tso, QueryRegion, AcquireTokenBuckets. A request that fails ends the stream with its status,
// because clients look at nothing else.
//
// Thread: the loop thread; responses may come from others.
#ifndef FLOTILLA_PD_SERVICE_CALL_STREAM_H_
#define FLOTILLA_PD_SERVICE_CALL_STREAM_H_

#include <cstddef>
#include <deque>
#include <memory>
#include <type_traits>
#include <utility>

#include "common/base/mutex.h"
#include "common/rpc/done.h"
#include "common/rpc/method_binder.h"
#include "common/rpc/stream.h"

namespace flotilla::pd {

// `Reply` is rpc::Done or rpc::Admitted.
template <typename Api, typename Request, typename Response, typename Reply = rpc::Done>
class CallStream final
    : public rpc::TypedStreamHandler<Request, Response>,
      public std::enable_shared_from_this<CallStream<Api, Request, Response, Reply>> {
 public:
  using Method = void (Api::*)(const Request&, Response*, Reply);

  // `api` must outlive the stream. Further requests are read when fewer than `max_pending` wait for
  // their response to leave.
  CallStream(Method method, Api* api, size_t max_pending,
             std::shared_ptr<rpc::StreamControl> control)
      : method_(method), api_(api), max_pending_(max_pending), control_(std::move(control)) {}

  bool ReadyToRead() override {
    MutexLock lock(mutex_);
    return calls_.size() < max_pending_;
  }
  bool HasOutstanding() override {
    MutexLock lock(mutex_);
    return !calls_.empty();
  }
  void OnClosed(const absl::Status&) override {
    MutexLock lock(mutex_);
    calls_.clear();
  }

 private:
  struct Call {
    Request request;
    Response response;
    bool answered = false;
  };

  void OnMessage(Request* message) override {
    auto call = std::make_shared<Call>();
    call->request = std::move(*message);
    {
      MutexLock lock(mutex_);
      calls_.push_back(call);
    }
    Reply reply{[self = this->shared_from_this(), call](absl::Status status) {
      self->OnAnswer(*call, std::move(status));
    }};
    if constexpr (std::is_same_v<Reply, rpc::Admitted>) reply.caller = control_->caller();
    (api_->*method_)(call->request, &call->response, std::move(reply));
  }

  void OnAnswer(Call& call, absl::Status status) {
    if (!status.ok()) {
      control_->Close(std::move(status));
      return;
    }
    {
      MutexLock lock(mutex_);
      call.answered = true;
      if (calls_.empty() || !calls_.front()->answered) return;
    }
    control_->Wake();
  }

  bool Fill(Response* message) override {
    MutexLock lock(mutex_);
    if (calls_.empty() || !calls_.front()->answered) return false;
    *message = std::move(calls_.front()->response);
    calls_.pop_front();
    return true;
  }

  const Method method_;
  Api* const api_;
  const size_t max_pending_;
  const std::shared_ptr<rpc::StreamControl> control_;
  Mutex mutex_;
  // In the order of arrival.
  std::deque<std::shared_ptr<Call>> calls_ ABSL_GUARDED_BY(mutex_);
};

// `api` must outlive the streams.
template <typename Api, typename Request, typename Response, typename Reply>
void BindCallStream(rpc::MethodBinder& binder, const rpc::Method& descriptor,
                    void (Api::*method)(const Request&, Response*, Reply), Api* api,
                    size_t max_pending) {
  binder.AddStream(descriptor, [=](std::shared_ptr<rpc::StreamControl> control) {
    return std::make_shared<CallStream<Api, Request, Response, Reply>>(method, api, max_pending,
                                                                       std::move(control));
  });
}

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SERVICE_CALL_STREAM_H_
