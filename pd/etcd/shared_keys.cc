#include "pd/etcd/shared_keys.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/proto_text.h"
#include "common/base/status_macros.h"
#include "pd/api/audit.h"
#include "pd/api/gc_api.h"
#include "pd/leader/gc_driver.h"
#include "pd/meta/etcd_txn.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

// Keys below these are configuration. What else is written, such as safe points, clients write as
// they run.
constexpr std::string_view kAudited[] = {"/global/config", "resource_group/"};

std::string Readable(std::string_view key, const std::string& value) {
  pdextra::ResourceGroup group;
  const bool is_group = key.find("/settings/") != std::string_view::npos &&
                        key.starts_with("resource_group/") && group.ParseFromString(value);
  return is_group ? OneLineText(group) : absl::CHexEscape(value);
}

audit::v1::Entry DescribeEvents(const pdpb::RequestHeader& caller,
                                const meta::v1::EtcdEvents& events) {
  AuditNote note(caller, "change", "shared configuration");
  for (const meta::v1::EtcdEvents::Event& event : events.events()) {
    const std::string& key = event.pair().key();
    if (std::none_of(std::begin(kAudited), std::end(kAudited),
                     [&key](std::string_view prefix) { return key.starts_with(prefix); })) {
      continue;
    }
    note.Add(absl::CHexEscape(key), event.has_before() ? Readable(key, event.before().value()) : "",
             event.deletes() ? "" : Readable(key, event.pair().value()));
  }
  return note.Take();
}

}  // namespace

pdextra::ResourceGroup DefaultGroup() {
  pdextra::ResourceGroup group;
  group.set_name(std::string(kDefaultGroup));
  group.set_mode(pdextra::RUMode);
  group.set_priority(8);
  auto* const settings = group.mutable_r_u_settings()->mutable_r_u()->mutable_settings();
  settings->set_fill_rate(std::numeric_limits<int32_t>::max());
  settings->set_burst_limit(-1);
  return group;
}

absl::Status CompactedStatus(int64_t first) {
  return absl::OutOfRangeError(absl::StrCat("changes before revision ", SeenRevision(first),
                                            " are not kept any more: read the keys again"));
}

std::vector<mvccpb::KeyValue> SharedKeys::Find(std::string_view key,
                                               std::string_view range_end) const {
  return SeenEtcdPairs(store_->reader(), EtcdKeyRange(key, range_end));
}

std::vector<mvccpb::KeyValue> SharedKeys::FindWithGroups(std::string_view key,
                                                         std::string_view range_end) const {
  const KeyRange range{std::string(key), EtcdRangeEnd(key, range_end)};
  std::vector<mvccpb::KeyValue> pairs = Find(key, range_end);
  AddFixedPair(absl::StrCat(ToAbsl(kGroupSettingsPath), ToAbsl(kDefaultGroup)),
               DefaultGroup().SerializeAsString(), range, pairs);
  return pairs;
}

// A learner never campaigns, and so never forgets its leader. Only a ReadIndex shows that it is cut
// off.
bool SharedKeys::ReachesLeader() const {
  constexpr env::Duration kProbeInterval = std::chrono::milliseconds(900);
  constexpr int kMaxUnansweredProbes = 5;
  if (leadership_->leader() == PeerId()) return false;
  const env::Instant now = clock_->Now();
  env::Instant due = next_probe_;
  if (now >= due && next_probe_.compare_exchange_strong(due, now + kProbeInterval)) {
    ++*unanswered_probes_;
    Sync([unanswered = unanswered_probes_](const absl::Status& status) {
      if (status.ok()) *unanswered = 0;
    });
  }
  return *unanswered_probes_ <= kMaxUnansweredProbes;
}

int64_t SharedKeys::Revision() const {
  return SeenRevision(MustRead(store_->reader().Cluster()).etcd_revision());
}

int64_t SharedKeys::NextRevision(int64_t seen) const {
  return (seen > 0 ? seen : Revision() + 1) - SeenRevision(0);
}

uint64_t SharedKeys::ClusterId() const { return MustRead(store_->reader().Cluster()).cluster_id(); }

absl::Status SharedKeys::FollowSafePoint(const LeaderState& state,
                                         const pdpb::RequestHeader& caller, const std::string& key,
                                         const std::string& value) {
  uint64_t target = 0;
  if (key != kEtcdSafePointKey || !absl::SimpleAtoi(value, &target)) return absl::OkStatus();
  RETURN_IF_ERROR(CheckSafePoint(*store_, *clock_, target));
  NoteGcApplication(*store_, state, *clock_, CallerText(caller), target);
  return absl::OkStatus();
}

void SharedKeys::Run(const std::shared_ptr<LeaderState>& state, const pdpb::RequestHeader& caller,
                     const meta::v1::EtcdCommand& etcd, MetaStore::Callback done) {
  absl::Status status;
  VisitEtcdOperations(etcd.txn(), [&](const etcdserverpb::RequestOp& operation) {
    const etcdserverpb::PutRequest& put = operation.request_put();
    status.Update(FollowSafePoint(*state, caller, put.key(), put.value()));
  });
  if (!status.ok()) return std::move(done)(status);
  meta::v1::Command command;
  *command.mutable_etcd() = etcd;
  store_->Propose(state->term, std::move(command),
                  [store = store_, state, caller,
                   done = std::move(done)](absl::StatusOr<meta::v1::Result> result) mutable {
                    if (!result.ok()) return std::move(done)(std::move(result));
                    // What a transaction changes is known only once it is applied.
                    audit::v1::Entry entry = DescribeEvents(caller, result->etcd());
                    RecordAudit(store, *state, std::move(entry),
                                [done = std::move(done), result = std::move(result)]() mutable {
                                  std::move(done)(std::move(result));
                                });
                  });
}

void SharedKeys::Change(const pdpb::RequestHeader& caller, Changes changes, OnChanged done) {
  const std::shared_ptr<LeaderState> state = leadership_->Current();
  if (state == nullptr) return std::move(done)(NotLeaderStatus());
  const absl::StatusOr<meta::v1::EtcdEvents> planned = PlanEtcdChanges(reader().Frozen(), changes);
  if (!planned.ok()) return std::move(done)(planned.status());
  for (const meta::v1::EtcdEvents::Event& event : planned->events()) {
    const absl::Status status =
        FollowSafePoint(*state, caller, event.pair().key(), event.pair().value());
    if (!status.ok()) return std::move(done)(status);
  }
  meta::v1::Command command;
  *command.mutable_audit() = DescribeEvents(caller, *planned);
  *command.mutable_change_etcd() = std::move(changes);
  ProposeAudited(store_, state->term, std::move(command),
                 [done = std::move(done)](absl::StatusOr<meta::v1::Result> result) mutable {
                   if (!result.ok()) return std::move(done)(result.status());
                   std::move(done)(std::move(*result->mutable_etcd()));
                 });
}

}  // namespace flotilla::pd
