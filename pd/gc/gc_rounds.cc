#include "pd/gc/gc_rounds.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

namespace flotilla::pd {
namespace {

// Whether a range with this end overlaps or touches a later one that starts at `key`.
bool Reaches(const std::string& end, const std::string& key) { return end.empty() || end >= key; }

}  // namespace

void GcRounds::MaybeOpen(const GcPoint& txn_safe_point, env::Duration notice) {
  MutexLock lock(mutex_);
  ResolveNoticed();
  const GcPoint& last = ended_.empty() ? resolved_ : ended_.back().point;
  if (point_ != 0 || txn_safe_point.highest() <= last.highest()) return;
  point_ = txn_safe_point;
  opened_at_ = clock_->Now();
  noticed_at_ = opened_at_ + notice;
}

void GcRounds::ResolveNoticed() {
  for (; !ended_.empty() && ended_.front().noticed_at <= clock_->Now(); ended_.pop_front()) {
    resolved_ = ended_.front().point;
  }
}

void GcRounds::OnReport(StoreId store, const gc::v1::Report& report) {
  if (report.has_txn_data()) has_txn_data_ = true;
  MutexLock lock(mutex_);
  const env::Instant now = clock_->Now();
  const auto [known, is_new] = stores_.try_emplace(store);
  Progress& progress = known->second;
  const bool has_finished = is_new || now - progress.at > kForgetStoreAfter ||
                            report.collected_point() > progress.collected_point ||
                            report.collected_point() >= ordered_;
  progress = {now, report.collected_point(), report.regions_waiting(),
              has_finished ? now : progress.finished_at};
  if (point_ == 0 || report.round_point() < point_.highest()) return;
  for (const gc::v1::Range& range : report.resolved()) Cover({range.start_key(), range.end_key()});
  const auto first = covered_.find("");
  if (first == covered_.end() || !first->second.empty()) return;
  ended_.push_back({std::exchange(point_, {}), noticed_at_});
  covered_.clear();
  ResolveNoticed();
}

void GcRounds::Cover(KeyRange range) {
  if (range.IsEmpty()) return;
  auto it = covered_.upper_bound(range.start);
  if (it != covered_.begin() && Reaches(std::prev(it)->second, range.start)) {
    range.start = (--it)->first;
  }
  while (it != covered_.end() && Reaches(range.end, it->first)) {
    if (!range.end.empty() && Reaches(it->second, range.end)) range.end = it->second;
    it = covered_.erase(it);
  }
  covered_.emplace(std::move(range.start), std::move(range.end));
}

gc::v1::Orders GcRounds::OrdersFor(const meta::v1::GcState& state) {
  MutexLock lock(mutex_);
  gc::v1::Orders orders;
  orders.set_txn_safe_point(state.txn_safe_point());
  ordered_ = std::min(state.gc_safe_point(), resolved_.highest());
  orders.set_collect_point(ordered_);
  *orders.mutable_txn_holds() = state.holds();
  resolved_.Save(orders.mutable_collect_holds());
  orders.set_round_point(point_.highest());
  if (const auto first = covered_.find(""); first != covered_.end()) {
    orders.set_round_key(first->second);
  }
  return orders;
}

void GcRounds::Request(uint64_t txn_safe_point) {
  MutexLock lock(mutex_);
  requested_ = std::max(requested_, txn_safe_point);
}

uint64_t GcRounds::requested() const {
  MutexLock lock(mutex_);
  return requested_;
}

uint64_t GcRounds::resolved() const {
  MutexLock lock(mutex_);
  return resolved_.highest();
}

void GcRounds::Describe(const meta::v1::GcState& state, gc::v1::GetStatusResponse& status) const {
  status.set_has_txn_data(has_txn_data());
  status.set_lag_ms(static_cast<uint64_t>(lag_ms()));
  status.set_cause(cause());
  status.set_txn_safe_point(state.txn_safe_point());
  *status.mutable_holds() = state.holds();
  status.set_gc_safe_point(state.gc_safe_point());
  MutexLock lock(mutex_);
  status.set_collect_point(std::min(state.gc_safe_point(), resolved_.highest()));
  status.set_round_point(point_.highest());
  status.set_requested_point(requested_);
  const env::Instant now = clock_->Now();
  const auto millis = [](env::Duration time) {
    return static_cast<uint64_t>(std::max<int64_t>(0, env::Millis(time)));
  };
  if (point_ != 0) {
    DescribeGaps(status);
    status.set_round_ms(millis(now - opened_at_));
  }
  if (!ended_.empty()) status.set_notice_ms(millis(ended_.back().noticed_at - now));
  std::optional<uint64_t> collected;
  for (const auto& [id, progress] : stores_) {
    if (now - progress.at > kForgetStoreAfter) continue;
    collected = std::min(collected.value_or(UINT64_MAX), progress.collected_point);
    if (progress.collected_point >= status.collect_point()) continue;
    gc::v1::GetStatusResponse::Store* const store = status.add_collecting();
    store->set_id(id.value());
    store->set_regions_waiting(progress.regions_waiting);
    store->set_stalled_ms(millis(now - progress.finished_at));
  }
  status.set_collected_point(collected.value_or(0));
}

void GcRounds::DescribeGaps(gc::v1::GetStatusResponse& status) const {
  const auto add = [&status](const std::string& start, const std::string& end) {
    status.set_unresolved_count(status.unresolved_count() + 1);
    if (status.unresolved_size() == kMaxDescribedRanges) return;
    gc::v1::Range* const gap = status.add_unresolved();
    gap->set_start_key(start);
    gap->set_end_key(end);
  };
  std::string next;
  for (const auto& [start, end] : covered_) {
    if (start != next) add(next, start);
    if (end.empty()) return;
    next = end;
  }
  add(next, "");
}

}  // namespace flotilla::pd
