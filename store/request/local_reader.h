// Linearizable reads on the thread of the request: no hop while this peer holds the leader's lease
// (thesis 6.4.1), a ReadIndex through the group otherwise. docs/internals/request_path.md lists the
// cases.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_REQUEST_LOCAL_READER_H_
#define FLOTILLA_STORE_REQUEST_LOCAL_READER_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/env/adjusted_clock.h"
#include "common/env/clock.h"
#include "common/multiraft/proposal.h"
#include "store/admission/ticket.h"
#include "store/range/region_snapshot.h"
#include "store/region/region_index.h"
#include "tikv/kvrpcpb.pb.h"

namespace flotilla::store {

// What a request does to the keys decides whether it passes a fence.
enum class Access {
  kRead,
  kWrite,
  // It reveals and adds no rows, as when it ends a transaction. Or it has passed the fence already.
  kAny,
};

class LocalReader {
 public:
  // All must outlive the reader. No request is admitted until `agreed_time` is set, unless it is
  // null.
  LocalReader(StoreId store_id, const RegionIndex* index, multiraft::Replicator* replicator,
              const env::Clock* clock, const env::AdjustedClock* agreed_time = nullptr);

  // The region that the request is for, if the request fits it: StoreNotMatch, RegionNotFound,
  // MismatchPeerId, StaleCommand, EpochNotMatch, FlashbackInProgress, Standby otherwise, or the
  // error of a quarantined replica.
  absl::StatusOr<RegionViewPtr> Admit(const kvrpcpb::Context& context, Access access) const;
  // How long the request's client waits, and when that is over.
  static env::Duration TimeOf(const kvrpcpb::Context& context);
  static env::Duration TimeOf(uint64_t max_execution_duration_ms);
  env::Instant DeadlineOf(const kvrpcpb::Context& context) const;

  // Calls `serve(absl::StatusOr<ReadPermit>)` exactly once: at once and on this thread under the
  // lease, else later on a raft or apply worker's, which it must not block. `context` must live
  // until then.
  template <typename Serve>
  void Read(const kvrpcpb::Context& context, Access access, Serve serve, Ticket* ticket = nullptr) {
    absl::StatusOr<RegionViewPtr> view = Admit(context, access);
    if (!view.ok()) [[unlikely]] {
      serve(std::move(view).status());
      return;
    }
    const uint64_t generation = (*view)->peer->generation.load();
    if (!context.stale_read() && UseLease(**view)) [[likely]] {
      serve(ReadPermit{*std::move(view), generation});
      return;
    }
    AskGroup(context, *std::move(view), ticket, std::move(serve));
  }

  // None: the lease does not hold, or the region has changed.
  std::optional<ReadPermit> PermitByLease(const RegionViewPtr& view) const {
    const uint64_t generation = view->peer->generation.load();
    if (view->region.has_quarantined() || !UseLease(*view)) return std::nullopt;
    return ReadPermit{view, generation};
  }
  // For the data as they are, however old. REQUIRES: the request was admitted.
  absl::StatusOr<ReadPermit> PermitNow(const kvrpcpb::Context& context) const;

 private:
  using ServeLater = absl::AnyInvocable<void(absl::StatusOr<ReadPermit>) &&>;

  // The view is of the version that the engine holds.
  static bool IsSettled(const RegionView& view);
  bool UseLease(const RegionView& view) const {
    return view.peer->lease.ValidAt(clock_->Now()) && IsSettled(view);
  }
  void AskGroup(const kvrpcpb::Context& context, RegionViewPtr view, Ticket* ticket,
                ServeLater serve);
  // A read behind all that was proposed before: for the short time of a split.
  void ReadBehindProposals(const kvrpcpb::Context& context, RegionViewPtr view, ServeLater serve);

  const StoreId store_id_;
  const RegionIndex* const index_;
  multiraft::Replicator* const replicator_;
  const env::Clock* const clock_;
  const env::AdjustedClock* const agreed_time_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_LOCAL_READER_H_
