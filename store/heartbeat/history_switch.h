// The stage that turns history on and off in the regions that this store leads, as PD wishes. It
// also serves RegionHistory (proto/flotilla/history.proto).
//
// History must not end because of an outdated wish once Await has confirmed it. So a leader ends it
// only after two answers, of which the second was asked for within its term, and Await fails while
// such a proposal is unsettled.
//
// Thread: its own. Await is thread-safe, and never blocks.
#ifndef FLOTILLA_STORE_HEARTBEAT_HISTORY_SWITCH_H_
#define FLOTILLA_STORE_HEARTBEAT_HISTORY_SWITCH_H_

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "common/pdclient/pd_client.h"
#include "flotilla/history.pb.h"
#include "store/format/cluster_version.h"
#include "store/format/key_codec.h"
#include "store/heartbeat/pd_poller.h"
#include "store/region/leader_watch.h"
#include "store/request/call.h"
#include "store/request/local_reader.h"

namespace flotilla::store {

// Which mode PD wants a region to have.
class HistoryWish {
 public:
  HistoryWish() = default;
  HistoryWish(const KeyCodec& codec, const history::v1::GetWishResponse& wish);

  // `raw` is the part of the region that has raw keys.
  backup::HistoryState::Mode ModeFor(const KeyRange& raw) const;
  bool operator==(const HistoryWish&) const = default;

 private:
  // Of engine keys, ascending.
  std::vector<KeyRange> on_;
  std::vector<KeyRange> off_;
};

class HistorySwitch final : public PdPoller {
 public:
  static constexpr env::Duration kInterval = std::chrono::seconds(5);

  // All must outlive the stage.
  struct Parts {
    ClusterId cluster_id;
    const RegionIndex* index = nullptr;
    const KeyCodec* codec = nullptr;
    LocalReader* reader = nullptr;
    multiraft::Replicator* replicator = nullptr;
    pdclient::PdClient* pd = nullptr;
    const env::Clock* clock = nullptr;
    const ClusterVersion* cluster_version = nullptr;
  };
  explicit HistorySwitch(const Parts& parts)
      : PdPoller("history", parts.clock, kInterval), parts_(parts) {}

  void AddMethods(Methods& methods);
  void Await(const history::v1::AwaitRequest& request, history::v1::AwaitResponse* response,
             Responder done);

 private:
  struct Answer {
    history::v1::GetWishResponse wish;
    // It was fetched after `pending_` was filled. 0: none was needed.
    uint64_t timestamp = 0;
  };
  // A region's term and version.
  using Reign = std::pair<uint64_t, uint64_t>;

  void Poll() override;
  void Follow(const absl::StatusOr<Answer>& answer);
  void Propose(const RegionView& view, uint64_t term, const backup::HistoryState& state,
               std::shared_ptr<void> unsettled);
  absl::Status CheckBegun(const ReadPermit& permit, std::string_view key);

  const Parts parts_;
  LeaderWatch leaders_{parts_.index, LeaderWatch::Interest::kViews};
  // The regions that were led here and pending when PD was asked.
  std::vector<RegionViewPtr> pending_;
  // The regions whose history was not wanted in the last answer.
  std::map<RegionId, Reign> unwanted_;
  Mutex mutex_;
  HistoryWish wish_ ABSL_GUARDED_BY(mutex_);
  // Each expires when the proposals that end the region's history are settled.
  std::map<RegionId, std::weak_ptr<void>> ending_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_HEARTBEAT_HISTORY_SWITCH_H_
