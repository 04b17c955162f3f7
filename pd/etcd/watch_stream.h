// A client that watches shared keys: it sends one request and receives changes until it
// disconnects. Nothing is queued for a slow client: it continues in the history of keys at its own
// position.
//
// Thread: the loop thread; OnKeysChanged comes from any.
#ifndef FLOTILLA_PD_ETCD_WATCH_STREAM_H_
#define FLOTILLA_PD_ETCD_WATCH_STREAM_H_

#include <memory>
#include <optional>
#include <utility>

#include "common/rpc/caller_check.h"
#include "common/rpc/event_loop.h"
#include "common/rpc/method_binder.h"
#include "common/rpc/stream.h"
#include "pd/etcd/etcd_watch_stream.h"
#include "pd/etcd/shared_keys.h"
#include "pd/meta/key_history.h"

namespace flotilla::pd {

template <typename Api, typename Request, typename Response>
class WatchStream final : public rpc::TypedStreamHandler<Request, Response>, public KeyWatcher {
 public:
  // `api` and `history` must outlive the stream.
  WatchStream(const Api* api, KeyHistory* history, std::shared_ptr<rpc::StreamControl> control)
      : api_(api), history_(history), control_(std::move(control)) {}

  void OnKeysChanged() override { control_->Wake(); }

  // Clients half-close the stream after their one request; the watch continues.
  bool HasOutstanding() override { return true; }
  // Clients continue at another member from their last revision.
  bool EndsOnlyWhenQuiet() const override { return false; }
  void OnClosed(const absl::Status&) override { history_->Remove(this); }

 private:
  void OnMessage(Request* request) override {
    if (watch_.has_value()) return;
    absl::StatusOr<KeyWatch> watch = api_->BeginWatch(*request);
    absl::Status status = watch.status();
    if (status.ok()) status = history_->Add(this, watch->range, rpc::CallerNameOf(*control_));
    if (!status.ok()) return control_->Close(std::move(status));
    watch_ = *std::move(watch);
    control_->Wake();
  }

  bool Fill(Response* response) override {
    if (!watch_.has_value() || is_over_) return false;
    const absl::StatusOr<KeyHistory::Page> page = history_->Read(watch_->next, watch_->range, this);
    if (!page.ok()) {
      is_over_ = true;
      const int64_t first = history_->first();
      api_->FillCompacted(first, response);
      control_->Close(CompactedStatus(first));
      return true;
    }
    watch_->next = page->next;
    if (page->changes.empty()) return false;
    api_->FillChanges(*watch_, *page, response);
    return true;
  }

  const Api* const api_;
  KeyHistory* const history_;
  const std::shared_ptr<rpc::StreamControl> control_;
  std::optional<KeyWatch> watch_;
  bool is_over_ = false;
};

// Ends the stream once this member seems to be cut off, as an EtcdWatchStream does. `keys` and
// `loop` must outlive the stream.
inline void CloseWhenCutOff(std::weak_ptr<rpc::StreamControl> stream, const SharedKeys* keys,
                            rpc::EventLoop* loop, int leaderless_ticks = 0) {
  loop->RunAfter(EtcdWatchStream::kTickInterval, [=, stream = std::move(stream)] {
    const std::shared_ptr<rpc::StreamControl> control = stream.lock();
    if (control == nullptr || loop->stopping()) return;
    const int ticks = keys->ReachesLeader() ? 0 : leaderless_ticks + 1;
    if (ticks < EtcdWatchStream::kLeaderlessTicks)
      return CloseWhenCutOff(stream, keys, loop, ticks);
    control->Close(absl::UnavailableError("this member of PD has lost its leader"));
  });
}

// The last four must outlive the streams. `loop` may be null.
template <typename Api, typename Request, typename Response>
void BindWatchStream(rpc::MethodBinder& binder, const rpc::Method& descriptor,
                     absl::StatusOr<KeyWatch> (Api::*)(const Request&) const,
                     void (Api::*)(const KeyWatch&, const KeyHistory::Page&, Response*) const,
                     const Api* api, KeyHistory* history, const SharedKeys* keys,
                     rpc::EventLoop* loop) {
  binder.AddStream(descriptor, [=](std::shared_ptr<rpc::StreamControl> control) {
    if (loop != nullptr) CloseWhenCutOff(control, keys, loop);
    return std::make_shared<WatchStream<Api, Request, Response>>(api, history, std::move(control));
  });
}

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_ETCD_WATCH_STREAM_H_
