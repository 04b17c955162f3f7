// A stream of etcd's Watch service, with any number of watches. Every member serves them from its
// own history of keys. Nothing is queued for a slow client: each watch continues in the history at
// its own position.
//
// Thread: the loop thread; a watch's OnKeysChanged comes from any.
#ifndef FLOTILLA_PD_ETCD_ETCD_WATCH_STREAM_H_
#define FLOTILLA_PD_ETCD_ETCD_WATCH_STREAM_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>

#include "common/base/mutex.h"
#include "common/rpc/event_loop.h"
#include "common/rpc/stream.h"
#include "etcd/etcdserverpb.pb.h"
#include "pd/etcd/etcd_api.h"
#include "pd/meta/key_history.h"

namespace flotilla::pd {

class EtcdWatchStream final
    : public rpc::TypedStreamHandler<etcdserverpb::WatchRequest, etcdserverpb::WatchResponse>,
      public std::enable_shared_from_this<EtcdWatchStream> {
 public:
  static constexpr env::Duration kTickInterval = std::chrono::seconds(1);
  // Ticks between the notifications that `progress_notify` asks for.
  static constexpr int kProgressTicks = 10;
  // A member without a leader may be cut off and miss changes. After so many ticks it ends the
  // stream, and the client resumes at another member.
  static constexpr int kLeaderlessTicks = 3;
  // Further requests are read when fewer responses to earlier ones wait.
  static constexpr size_t kMaxWaitingReplies = 64;

  // `api` and `history` must outlive the stream.
  EtcdWatchStream(const EtcdApi* api, KeyHistory* history,
                  std::shared_ptr<rpc::StreamControl> control)
      : api_(api), history_(history), control_(std::move(control)) {}
  ~EtcdWatchStream() override;

  // Calls Tick until the stream is closed. `loop` must outlive the stream.
  void StartTicking(rpc::EventLoop* loop);
  void Tick();

  bool ReadyToRead() override { return replies_.size() < kMaxWaitingReplies; }
  // Watches continue after the client has half-closed the stream.
  bool HasOutstanding() override { return true; }
  // Clients continue at another member from their last revision.
  bool EndsOnlyWhenQuiet() const override { return false; }
  void OnClosed(const absl::Status& status) override;

 private:
  struct Watch final : KeyWatcher {
    void OnKeysChanged() override { stream->MarkDue(id); }

    EtcdWatchStream* stream = nullptr;
    int64_t id = 0;
    KeyWatch keys;
    bool skips_puts = false;
    bool skips_deletions = false;
    bool wants_progress = false;
    // It has sent no events since the last round of progress notifications.
    bool is_idle = true;
    bool owes_progress = false;
  };

  void OnMessage(etcdserverpb::WatchRequest* request) override;
  bool Fill(etcdserverpb::WatchResponse* response) override;

  // Returns the watch's id. `revision` is the present one, as clients see it.
  absl::StatusOr<int64_t> Create(const etcdserverpb::WatchCreateRequest& request, int64_t revision);
  int64_t FirstRevision(const etcdserverpb::WatchCreateRequest& request, int64_t revision) const;
  // False: there is no such watch.
  bool Remove(int64_t id);
  void MarkDue(int64_t id);
  // Takes the watches that are due in turn, so that a busy one does not starve the others.
  Watch* TakeDue();
  // False: the watch has nothing to send. May remove it.
  bool FillFrom(Watch& watch, etcdserverpb::WatchResponse* response);
  bool FillProgress(int64_t applied, etcdserverpb::WatchResponse* response);

  const EtcdApi* const api_;
  KeyHistory* const history_;
  const std::shared_ptr<rpc::StreamControl> control_;
  std::map<int64_t, Watch> watches_;
  // To creations and cancellations, in the order of the requests.
  std::deque<etcdserverpb::WatchResponse> replies_;
  int64_t next_id_ = 0;
  int64_t last_served_ = 0;
  int ticks_ = 0;
  int leaderless_ticks_ = 0;
  bool owes_progress_ = false;
  bool is_closed_ = false;
  Mutex mutex_;
  // The watches that may have something to send.
  std::set<int64_t> due_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_ETCD_ETCD_WATCH_STREAM_H_
