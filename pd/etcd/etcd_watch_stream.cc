#include "pd/etcd/etcd_watch_stream.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/rpc/caller_check.h"
#include "pd/meta/etcd_space.h"

namespace flotilla::pd {
namespace {

using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchResponse;

// In responses that concern all watches of the stream, or none.
constexpr int64_t kNoWatchId = -1;

}  // namespace

EtcdWatchStream::~EtcdWatchStream() {
  while (!watches_.empty()) Remove(watches_.begin()->first);
}

void EtcdWatchStream::OnClosed(const absl::Status&) {
  is_closed_ = true;
  while (!watches_.empty()) Remove(watches_.begin()->first);
}

void EtcdWatchStream::StartTicking(rpc::EventLoop* loop) {
  loop->RunAfter(kTickInterval, [weak = weak_from_this(), loop] {
    const std::shared_ptr<EtcdWatchStream> self = weak.lock();
    if (self == nullptr || self->is_closed_ || loop->stopping()) return;
    self->Tick();
    self->StartTicking(loop);
  });
}

void EtcdWatchStream::Tick() {
  leaderless_ticks_ = api_->keys().ReachesLeader() ? 0 : leaderless_ticks_ + 1;
  if (leaderless_ticks_ >= kLeaderlessTicks) {
    // At etcd's own text clients end their watches, which those want that require a leader. At any
    // other they resume them.
    const bool requires_leader = control_->Metadata("hasleader") == "true";
    return control_->Close(absl::UnavailableError(
        requires_leader ? "etcdserver: no leader" : "this member of PD has lost its leader"));
  }
  if (owes_progress_) control_->Wake();
  if (++ticks_ < kProgressTicks) return;
  ticks_ = 0;
  for (auto& [id, watch] : watches_) {
    watch.owes_progress = std::exchange(watch.is_idle, true) && watch.wants_progress;
    if (watch.owes_progress) MarkDue(id);
  }
}

void EtcdWatchStream::OnMessage(etcdserverpb::WatchRequest* request) {
  const int64_t revision = api_->keys().Revision();
  WatchResponse reply;
  api_->FillHeader(revision, reply.mutable_header());
  if (request->has_create_request()) {
    const absl::StatusOr<int64_t> id = Create(request->create_request(), revision);
    reply.set_watch_id(id.value_or(kNoWatchId));
    reply.set_created(true);
    reply.set_canceled(!id.ok());
    reply.set_cancel_reason(std::string(id.status().message()));
    replies_.push_back(std::move(reply));
  } else if (request->has_cancel_request()) {
    reply.set_watch_id(request->cancel_request().watch_id());
    reply.set_canceled(true);
    if (Remove(reply.watch_id())) replies_.push_back(std::move(reply));
  } else if (request->has_progress_request()) {
    owes_progress_ = true;
  } else {
    control_->Close(absl::InvalidArgumentError("a watch request has no body"));
  }
  control_->Wake();
}

int64_t EtcdWatchStream::FirstRevision(const WatchCreateRequest& request, int64_t revision) const {
  if (request.start_revision() == 0) return StoredRevision(revision) + 1;
  // No change has the first revision that clients see.
  const int64_t first = std::max<int64_t>(1, StoredRevision(request.start_revision()));
  if (first >= history_->first() || !request.range_end().empty()) return first;
  // A client that has watched a quiet key for long resumes at an old revision. If the key is older
  // still, the client has missed nothing, unless it is owed the news of a Compact.
  const MetaReader reader = api_->keys().reader().Frozen();
  const auto pair = MustRead(reader.Etcd(request.key()));
  if (!pair.has_value() || pair->mod_revision() >= first ||
      request.start_revision() < EtcdTotalsOf(reader).compact_revision()) {
    return first;
  }
  return MustRead(reader.Cluster()).etcd_revision() + 1;
}

absl::StatusOr<int64_t> EtcdWatchStream::Create(const WatchCreateRequest& request,
                                                int64_t revision) {
  Watch watch;
  watch.stream = this;
  watch.keys.range = EtcdKeyRange(request.key(), request.range_end());
  if (watch.keys.range.IsEmpty()) return absl::InvalidArgumentError("mvcc: watcher range is empty");
  if (std::max(request.key().size(), request.range_end().size()) > kMaxEtcdKeyBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("the keys of a watch have at most ", kMaxEtcdKeyBytes, " bytes"));
  }
  if (request.start_revision() < 0 || request.watch_id() < 0) {
    return absl::InvalidArgumentError("the start revision and id of a watch must not be negative");
  }
  for (const int filter : request.filters()) {
    if (!WatchCreateRequest::FilterType_IsValid(filter)) {
      return absl::InvalidArgumentError(absl::StrCat("unknown watch filter ", filter));
    }
    (filter == WatchCreateRequest::NOPUT ? watch.skips_puts : watch.skips_deletions) = true;
  }
  watch.keys.next = FirstRevision(request, revision);
  watch.keys.with_before = request.prev_kv();
  watch.wants_progress = request.progress_notify();
  while (watches_.contains(next_id_)) ++next_id_;
  const int64_t id = request.watch_id() != 0 ? request.watch_id() : next_id_++;
  watch.id = id;
  const auto [at, is_new] = watches_.emplace(id, std::move(watch));
  if (!is_new) {
    return absl::InvalidArgumentError("mvcc: duplicate watch ID provided on the WatchStream");
  }
  absl::Status status =
      history_->Add(&at->second, at->second.keys.range, rpc::CallerNameOf(*control_));
  if (!status.ok()) {
    watches_.erase(at);
    return status;
  }
  MarkDue(id);
  return id;
}

bool EtcdWatchStream::Remove(int64_t id) {
  const auto at = watches_.find(id);
  if (at == watches_.end()) return false;
  history_->Remove(&at->second);
  watches_.erase(at);
  MutexLock lock(mutex_);
  due_.erase(id);
  return true;
}

void EtcdWatchStream::MarkDue(int64_t id) {
  {
    MutexLock lock(mutex_);
    due_.insert(id);
  }
  control_->Wake();
}

EtcdWatchStream::Watch* EtcdWatchStream::TakeDue() {
  MutexLock lock(mutex_);
  if (due_.empty()) return nullptr;
  auto at = due_.upper_bound(last_served_);
  if (at == due_.end()) at = due_.begin();
  last_served_ = *at;
  due_.erase(at);
  return &watches_.at(last_served_);
}

bool EtcdWatchStream::Fill(WatchResponse* response) {
  if (!replies_.empty()) {
    *response = std::move(replies_.front());
    replies_.pop_front();
    return true;
  }
  // Each change up to here has marked its watches, so it is sent once none is due.
  const int64_t applied = history_->last();
  while (Watch* const watch = TakeDue()) {
    if (FillFrom(*watch, response)) return true;
  }
  return owes_progress_ && FillProgress(applied, response);
}

bool EtcdWatchStream::FillFrom(Watch& watch, WatchResponse* response) {
  absl::StatusOr<KeyHistory::Page> page = history_->Read(watch.keys.next, watch.keys.range, &watch);
  if (!page.ok()) {
    api_->FillHeader(api_->keys().Revision(), response->mutable_header());
    response->set_watch_id(watch.id);
    response->set_canceled(true);
    response->set_compact_revision(SeenRevision(history_->first()));
    Remove(response->watch_id());
    return true;
  }
  watch.keys.next = page->next;
  for (meta::v1::EtcdEvents& change : page->changes) {
    for (meta::v1::EtcdEvents::Event& event : *change.mutable_events()) {
      if (event.deletes() ? watch.skips_deletions : watch.skips_puts) continue;
      mvccpb::Event& sent = *response->add_events();
      sent.set_type(event.deletes() ? mvccpb::Event::DELETE : mvccpb::Event::PUT);
      *sent.mutable_kv() = std::move(*event.mutable_pair());
      ShowRevisions(*sent.mutable_kv());
      if (!watch.keys.with_before || !event.has_before()) continue;
      *sent.mutable_prev_kv() = std::move(*event.mutable_before());
      ShowRevisions(*sent.mutable_prev_kv());
    }
  }
  const int64_t reached = page->next - 1;
  const int64_t applied = history_->last();
  if (reached < applied) MarkDue(watch.id);
  if (!response->events().empty()) {
    watch.is_idle = false;
  } else if (!watch.owes_progress || reached > applied) {
    return false;
  }
  watch.owes_progress = false;
  api_->FillHeader(SeenRevision(reached), response->mutable_header());
  response->set_watch_id(watch.id);
  return true;
}

bool EtcdWatchStream::FillProgress(int64_t applied, WatchResponse* response) {
  // Clients resume after the reported revision, which must not lie before a watch's start.
  for (const auto& [id, watch] : watches_) {
    if (watch.keys.next - 1 > applied) return false;
  }
  owes_progress_ = false;
  api_->FillHeader(SeenRevision(applied), response->mutable_header());
  response->set_watch_id(kNoWatchId);
  return true;
}

}  // namespace flotilla::pd
